import { useId } from "preact/hooks";
import { CopyButton } from "../parts/copy_button.tsx";

interface BeginNoteProps {
  readonly database: string;
  readonly mayDeploy: boolean;
  readonly needsToken: boolean;
}

const FIRST_MODULE =
  `import { procedures } from "walraft/procedures"; export default procedures({ hello: () => "Hello" });`;
/** The CLI's default URL. */
const USUAL_URL = "http://127.0.0.1:4001";

/** Shows two shell commands that deploy a first procedure. */
export function BeginNote({ database, mayDeploy, needsToken }: BeginNoteProps) {
  const linesId = useId();
  const url = location.origin === USUAL_URL ? "" : ` --url ${location.origin}`;
  const lines = `echo '${FIRST_MODULE}' > hello.ts\nwalraft deploy hello.ts --database ${database}${url}`;
  return (
    <>
      <p class="quiet">
        No procedures yet. Procedures are TypeScript functions that run inside the database. Each call is one
        transaction.{mayDeploy ? " Run these commands to deploy an example:" : ""}
      </p>
      {mayDeploy
        ? (
          <div class="lines">
            <pre id={linesId}>{lines}</pre>
            <CopyButton text={lines} fieldId={linesId} />
          </div>
        )
        : null}
      {mayDeploy && needsToken
        ? (
          <p class="quiet">
            Set <code>WALRAFT_TOKEN</code> to your token first.
          </p>
        )
        : null}
    </>
  );
}
