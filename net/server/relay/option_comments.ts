/** Converts a call's `StatementOptions` to and from comments, for version 1 of the relay. */
import {
  cacheKeyOf,
  peerOptionsIn,
  type SqlWithOptions,
  withComments,
} from "../../../core/sql_text/statement_options.ts";

/** The places where a query, a write and a transaction step have their SQL. */
interface SqlFields extends Partial<SqlWithOptions> {
  readonly statements?: readonly SqlWithOptions[];
  readonly statement?: SqlWithOptions;
  readonly first?: SqlFields;
}

export function optionsToComments<Request>(request: Request): Request {
  return mapStatements(request, (statement) => {
    if (statement.options === undefined) return statement;
    // A relayed statement may still have its comments. Repeating them would change its idempotency hash.
    const hasComments = cacheKeyOf(fromComments(statement)) === cacheKeyOf(statement);
    return { ...statement, sql: hasComments ? statement.sql : withComments(statement), options: undefined };
  });
}

/** Discards any `options` field, because the sender may not have checked it. The SQL is unchanged. */
export function optionsFromComments<Request>(request: Request): Request {
  return mapStatements(request, fromComments);
}

function fromComments(statement: SqlWithOptions): SqlWithOptions {
  const options = peerOptionsIn(statement.sql);
  return options === statement.options ? statement : { ...statement, options };
}

function mapStatements<Request>(request: Request, map: (each: SqlWithOptions) => SqlWithOptions): Request {
  const { sql, statements, statement, first }: SqlFields = request ?? {};
  if ((sql ?? statements ?? statement ?? first) === undefined) return request;
  return {
    ...sql === undefined ? request : map(request as SqlWithOptions) as Request,
    ...statements && { statements: statements.map(map) },
    ...statement && { statement: map(statement) },
    ...first && { first: mapStatements(first, map) },
  };
}
