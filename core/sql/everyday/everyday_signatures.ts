/** What is known about the everyday functions without their code. The client imports it, and must not get zone data. */

export interface EverydaySignature {
  readonly isDeterministic: boolean;
  readonly argumentCount: number;
  /** What to do instead of calling the function in a schema. */
  readonly alternative: string;
}

const UUID = {
  isDeterministic: false,
  argumentCount: 0,
  alternative: "call it in the INSERT, or build the default from hex(randomblob(16))",
};
const UNARY = {
  isDeterministic: true,
  argumentCount: 1,
  alternative: "store its result in an ordinary column, or call it in the query",
};

/** `uuid` is libSQL's name. `uuid7` and `text_casefold` are sqlean's. */
const SIGNATURES = {
  uuid: UUID,
  uuid7: UUID,
  text_casefold: UNARY,
  at_time_zone: { ...UNARY, argumentCount: 2 },
};

export type EverydayName = keyof typeof SIGNATURES;

export const EVERYDAY_FUNCTIONS: ReadonlyMap<string, EverydaySignature> = new Map(Object.entries(SIGNATURES));
