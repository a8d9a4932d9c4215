/** Every known difference from the libSQL server. */

export interface Accepted {
  readonly reason: string;
  /** Matches the name of the case. */
  readonly cases?: RegExp;
  /** Matches a difference, which has the form `.PATH: expected JSON, got JSON`. */
  readonly line?: RegExp;
  /** Words from the sentence in `docs/libsql.md`, if an application can notice the difference. */
  readonly manual?: string;
}

const WORDING = /\.(?:code|message): expected "/;

export const ACCEPTED: readonly Accepted[] = [
  {
    reason:
      "Drivers read the code, not the status. walraft sends the status that its HTTP API has for the error.",
    line: /\.fatal\.status: /,
  },
  {
    reason: "last_insert_rowid is also set after other statements, as for a local file.",
    line: /\.last_insert_rowid: expected (?:null|undefined), got "-?[1-9]/,
    manual: "also reports the last insert's rowid",
  },
  {
    reason: "A cursor's last_insert_rowid is a string, as the specification says. The server sends a number.",
    line: /\.last_insert_rowid: expected (-?\d+), got "\1"$/,
  },
  {
    reason: "The same, for a rowid that the server's number cannot hold.",
    cases: /^insert rowid (?:9007199254740993|9223372036854775807)$/,
    line: /\.entries\.\d+\.last_insert_rowid: expected \d+, got "(?:9007199254740993|9223372036854775807)"$/,
  },
  {
    reason:
      "walraft does not count rows read or time statements for this protocol, and the old API adds types.",
    line: /\.(?:rows_read|rows_written|query_duration_ms|replication_index|types): /,
    manual: "`rows_read`",
  },
  {
    reason: "Infinity is sent as 1e999. The server sends null, which hides the stored value.",
    cases: /^(?:select -?1e999|old API: infinity)$/,
    line: /: expected null, got .*Infinity/,
    manual: "An infinite float",
  },
  {
    reason: "Invalid UTF-8 becomes U+FFFD. The server fails the request.",
    cases: /^(?:select CAST\(x'ff' AS TEXT\)|select char\(55296\)|lone surrogate)$/,
    manual: "U+FFFD",
  },
  { reason: "A string in double quotes fails.", cases: /^select "no such name"$/, manual: "double quotes" },
  {
    reason: "want_rows: false is obeyed, as the specification says, except for the Rust crate.",
    cases: /^no rows wanted/,
    line: /\.(?:cols|rows)\.\d+: expected .*, got undefined$/,
    manual: "`want_rows: false`",
  },
  {
    reason: "Positional arguments can bind :name and $1, as for a local file.",
    cases: /^(?:names by position|\$2 before \$1 by position)$/,
    manual: "Positional arguments",
  },
  {
    reason: "walraft names the parameter that does not match. The code is the same.",
    cases: /^(?:extra name|\?1 by name)$/,
    line: /\.message: /,
  },
  {
    reason: "EXPLAIN needs its arguments, and is always read-only. BEGIN ignores arguments.",
    cases: /^(?:EXPLAIN without arguments|describe EXPLAIN .*|arguments of BEGIN)$/,
    manual: "`EXPLAIN` needs",
  },
  { reason: "An integer with a plus sign is rejected. No driver sends one.", cases: /^bind \+5$/ },
  {
    reason: "Outside a transaction, a failed statement keeps no rows.",
    cases: /^OR FAIL$/,
    manual: "`OR FAIL`",
  },
  {
    reason: "A read-only transaction rejects writes. The server accepts them.",
    cases: /^BEGIN TRANSACTION READONLY$/,
    manual: "read-only transaction rejects",
  },
  {
    reason:
      "After a rollback that the client did not request, the rest of the transaction must not commit alone.",
    cases: /^OR ROLLBACK$/,
    line: /^\.[456]\b/,
    manual: "`OR ROLLBACK`",
  },
  {
    reason:
      "An error condition is false for a skipped step, as the specification says. On the server, it is true.",
    cases: /skipped step$/,
    manual: "skipped step",
  },
  {
    reason:
      "Statements before an invalid one run, as for a local file. The server parses the whole request first.",
    cases:
      /^(?:syntax error in a batch|two statements in a step|sequence with a syntax error|condition on a later step)$/,
    manual: "before a syntax error",
  },
  {
    reason: "describe rejects the same text as execute: no statement, or several.",
    cases: /^describe (?:SELECT 1 AS v; SELECT 2|-- x|)$/,
  },
  {
    reason: "An invalid request fails alone. The server ends the stream, sometimes without a message.",
    line: /^\.\d+: expected \{"fatal":.*, got \{"(?:error"|entries":\[\{"type":"step_error")/,
  },
  { reason: "The same, outside a stream.", cases: /^(?:request after close|bad base64)$/ },
  {
    reason: "An unknown PRAGMA fails with walraft's explanation.",
    cases: /^PRAGMA no_such_pragma$/,
    line: WORDING,
  },
  {
    reason: "The text of a greeting or of a protocol error. Errors are JSON instead of plain text.",
    cases:
      /^(?:GET \/(?:version|v[123]|v3-protobuf)|empty baton|bad baton|bad JSON|integer as|float as|float null|integer overflow)/,
    line: /^\.0\.(?:content|type): /,
  },
  {
    reason: "These routes do not exist. walraft has its own dumps and change feed.",
    cases: /^GET \/(?:dump|beta\/listen|v1\/jobs|v2\/pipeline)/,
    manual: "`/dump`",
  },
  {
    reason: "A body must be labeled as JSON or plain text, or have no label.",
    cases: /^type application\/(?:x-www-form-urlencoded|octet-stream)$/,
    manual: "status 415",
  },
  {
    reason: "The old API is atomic, rejects BEGIN, and reports an error with a status other than 200.",
    cases:
      /^old API: (?:error|after that error|(?:open )?transaction|no statements|empty statement|null params|two in one)/,
    manual: "`POST /`",
  },
  { reason: "The same number, with a sign in its exponent.", line: /: expected "#1e308", got 1e\+308$/ },
];
