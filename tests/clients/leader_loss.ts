import { eventually, type ProcessCluster } from "../cluster/process_cluster.ts";

/**
 * Writes strings one after another through an application, and kills the leader partway through.
 * @returns the strings whose writes were acknowledged
 */
export async function writeWhileTheLeaderDies(
  cluster: ProcessCluster,
  write: (text: string) => Promise<unknown>,
): Promise<string[]> {
  const leader = await cluster.leader();
  const acknowledged: string[] = [];
  let isOver = false;
  const writing = (async () => {
    for (let at = 0; !isOver; at += 1) {
      const text = `Post ${at}`;
      // A request in flight during the failover is expected to fail.
      await write(text).then(() => acknowledged.push(text), () => {});
    }
  })();
  try {
    await eventually("writes succeed", () => Promise.resolve(acknowledged.length >= 3));
    await leader.kill();
    const before = acknowledged.length;
    await eventually("writes resume", () => Promise.resolve(acknowledged.length >= before + 5));
  } finally {
    isOver = true;
    await writing;
  }
  return acknowledged;
}
