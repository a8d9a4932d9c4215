import { connect } from "../../net/client/mod.ts";
import { eventually } from "../cluster/process_cluster.ts";

/** Waits until a built node has run a query and a write on its main thread, which needs the rewritten SQLite. */
export async function untilRunsInline(url: string): Promise<void> {
  const db = connect(url, { database: "inline", socket: false });
  await db.execute("CREATE TABLE t (a)");
  await eventually("the main thread runs a query and a write", async () => {
    await db.execute("INSERT INTO t VALUES (json_object('a', random()))");
    await db.query("SELECT count(*) FROM t WHERE a LIKE '%1%'");
    const metrics = await (await fetch(`${url}/metrics`)).text();
    return /short_reads_total [1-9]/.test(metrics) && /short_writes_total [1-9]/.test(metrics);
  });
}
