/** Runs the Python examples of `docs/libsql.md` on three nodes with TLS and tokens, followed by `python_guide.py`. */
import { equal } from "node:assert/strict";
import { ProcessCluster } from "../cluster/process_cluster.ts";
import { walraft } from "../cluster/run_walraft.ts";
import { freePorts } from "../support/free_ports.ts";
import { GUIDE_PACKAGES, installPython, run } from "./foreign_programs.ts";

const read = (path: string): string => Deno.readTextFileSync(new URL(path, import.meta.url));

Deno.test({
  name: "the Python guide's drivers keep values exact, migrate, and continue after a leader kill",
  async fn() {
    const python = await installPython(...GUIDE_PACKAGES);
    if (python === undefined) return;
    await using cluster = await ProcessCluster.empty([
      "--exit-with-parent",
      "--token",
      "admin-token-for-the-python-tests",
    ]);
    const certs = `${cluster.directory}/certs`;
    equal((await walraft(["certs", certs, "node", "--host", "127.0.0.1"])).code, 0);
    const mysqlPort = freePorts(3);
    for (let at = 0; at < 3; at++) {
      const node = cluster.addNode();
      node.extra.push(
        "--tls-cert",
        `${certs}/node/cert.pem`,
        "--tls-key",
        `${certs}/node/key.pem`,
        "--tls-ca",
        `${certs}/ca.pem`,
      );
      node.extra.push("--listen", `mysql=127.0.0.1:${mysqlPort + at}`);
      node.listen("dqlite");
      node.authority = await Deno.readTextFile(`${certs}/ca.pem`);
    }
    for (const node of cluster.nodes) node.start();
    await cluster.ready();
    const leader = await cluster.leader();
    const follower = cluster.nodes.find((node) => node !== leader)!;
    const { body } = await leader.request("POST", "/v1/tokens", {
      grants: [{ database: "bank", right: "schema" }],
    });
    equal((await walraft(["certs", certs, body.id])).code, 0);

    const blocks = [...read("../../docs/libsql.md").matchAll(/^```python\n(.*?)^```/gms)].map(([, code]) =>
      code!.replace("http://127.0.0.1:4001", follower.url).replace("127.0.0.1:9001", follower.protocolAddress)
        .replaceAll('"cert/', `"${certs}/${body.id}/`)
    );
    // The engine with TLS replaces the one in the first SQLAlchemy example.
    const [plain, withTls] = blocks.splice(-3, 2);
    const program = [...blocks, plain!.replace(/^engine = .*$/m, () => withTls!), read("python_guide.py")]
      .join("\n");
    const variables = [
      `DATABASE_TOKEN=${body.token}`,
      `SSL_CERT_FILE=${certs}/ca.pem`,
      `LEADER_PID=${leader.processId}`,
      `MYSQL_URL=mysql+pymysql://${body.id}:${body.token}@127.0.0.1:${
        mysqlPort + cluster.nodes.indexOf(follower)
      }/bank`,
    ];
    equal(
      await run("sh", "-c", `${variables.join(" ")} exec "$@"`, "sh", python, "-c", program),
      "[('ann', 100)]\n[('ann', 70), ('bob', 30)]\n100\n",
    );
  },
});
