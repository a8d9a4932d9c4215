export interface QueryFile {
  readonly path: string;
  readonly text: string;
}

/** Offsets in a file. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

/** Receives the problems of one run. Each message starts with `FILE:LINE:COLUMN`. */
export interface Report {
  readonly error: (message: string) => void;
  readonly warn: (message: string) => void;
}

export function located({ path, text }: QueryFile, offset: number, problem: string): string {
  const lines = text.slice(0, offset).split("\n");
  return `${path}:${lines.length}:${lines.at(-1)!.length + 1}: ${problem}`;
}

/** A problem that prevents any further check of a query. */
export class QueryError extends Error {
  constructor(file: QueryFile, offset: number, problem: string) {
    super(located(file, offset, problem));
  }
}

/** Returns the results of `work`, or none after it has reported a QueryError. */
export function reporting<T>(report: Report, work: () => T[]): T[] {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof QueryError)) throw error;
    report.error(error.message);
    return [];
  }
}
