import { messageOf } from "../../../core/base/thrown.ts";
import { isWalraftError } from "../../client/mod.ts";
import { explainSpecialFile } from "../../common/special_files.ts";
import { namingTimeout } from "../../../core/sql_text/statement_timeout.ts";
import { visibleLines } from "../../common/visible_text.ts";

/** CLI-specific advice for common errors. */
const ADVICE: readonly (readonly [RegExp, string])[] = [
  [/UnknownIssuer/, "pass the nodes' CA certificate with --tls-ca ca.pem"],
  [
    /CaUsedAsEndEntity/,
    "pass the node's self-signed certificate with --tls-ca cert.pem; its subjectAltName must name this host",
  ],
  [/Connection refused|ECONNREFUSED/, "start a node there, or point --url or WALRAFT_URL at a running node"],
  [/\/(?:execute|batch) was aborted/, "the write may still be running, and walraft activity can cancel it"],
];

/** Matches a message that already explains whether its write took effect. */
const STATES_OUTCOME = /\b(may (have|still)|unknown|is unchanged)\b/;

/**
 * Formats an error for the user, with its error code. Control characters are escaped, because the message may
 * contain user data.
 */
export function describeError(error: unknown, timeoutSetting = "--timeout"): string {
  if (!isWalraftError(error)) return visibleLines(withTokenAdvice(explainSpecialFile(messageOf(error))));
  const message = withTokenAdvice(namingTimeout(error, timeoutSetting));
  const advice = /No response .* within \d+ ms|Timed out after \d+ ms: (?!.*timeout with `)/.test(message)
    ? `to wait longer, use \`${timeoutSetting}\``
    // Such an error quotes a failure of another connection than the command's own.
    : error.code === "fleet_unavailable"
    ? undefined
    : ADVICE.find(([reason]) => reason.test(error.message))?.[1];
  const isUnexplained = error.mayHaveCommitted && !STATES_OUTCOME.test(`${message} ${advice}`);
  const outcome = isUnexplained ? "the change may have taken effect, so check before you retry" : undefined;
  return `${[visibleLines(message), advice, outcome].filter(Boolean).join("; ")} [${error.code}]`;
}

/** The node's advice to send a header applies only to HTTP clients, so replace it with advice for the CLI. */
function withTokenAdvice(message: string): string {
  return message.replace(
    /send the header authorization: Bearer TOKEN/i,
    "pass --token-file or set WALRAFT_TOKEN",
  );
}
