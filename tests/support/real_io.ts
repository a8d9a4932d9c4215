/**
 * Watches this process's socket and file calls, so that a manual clock can stand still while real I/O is in flight.
 * With `TEST_SLOW_IO` set, it also delays their results, as a busy machine does.
 */
import { SeededRandom } from "./seeded_random.ts";

const IS_SLOW = Boolean(Deno.env.get("TEST_SLOW_IO"));
/** A test that counts turns of the event loop, or sleeps, misses a result that is this late. */
const DELAY_MS_MAX = 40;
/** Larger reads and writes are not delayed, because filling a socket's buffers takes hundreds of them. */
const DELAYED_BYTES_MAX = 1_024;

const FILE_CALLS = [
  ...["chmod", "copyFile", "create", "link", "lstat", "makeTempDir", "makeTempFile", "mkdir", "open"],
  ...["readFile", "readTextFile", "realPath", "remove", "rename", "stat", "writeFile", "writeTextFile"],
];
const OPEN_FILE_CALLS = ["read", "seek", "stat", "sync", "syncData", "truncate", "write"];
/** These run on other threads, like file calls. */
const CRYPTO_CALLS = ["decrypt", "deriveBits", "digest", "encrypt", "generateKey", "sign", "verify"];

/** One end of a TCP connection. Only its `read` and `write` methods are watched, not its streams or TLS. */
class End {
  peer: End | undefined;
  sentBytes = 0;
  receivedBytes = 0;
  isWriting = false;
  hasEnded = false;

  /** Whether a read will return without any further action of the test. */
  get isReadable(): boolean {
    const { peer } = this;
    return peer !== undefined && (peer.isWriting || peer.hasEnded || peer.sentBytes > this.receivedBytes);
  }
}

const random = new SeededRandom(1);
/** The ends whose peer is not known yet, by their local and remote port. */
const unpaired = new Map<string, End>();
const reading = new Set<End>();
/** The ports with a pending `accept`, and the connections that each has yet to return. */
const accepting = new Set<{ readonly backlog: Set<End> }>();
const backlogs = new Map<number, Set<End>>();
let pendingCount = 0;
let finishedCount = 0;
let isWatching = false;

export function isIoInFlight(): boolean {
  if (pendingCount > 0) return true;
  for (const end of reading) if (end.isReadable) return true;
  for (const { backlog } of accepting) if (backlog.values().some((end) => !end.hasEnded)) return true;
  return false;
}

/** The number of watched calls that have finished. */
export function finishedIoCount(): number {
  return finishedCount;
}

/** Starts watching. Sockets that were opened earlier are not watched. */
export function watchIo(): void {
  if (isWatching) return;
  isWatching = true;
  const watched: Wrapper = (call) => inFlight(delayed(call()));
  for (const name of FILE_CALLS) wrap(Deno, name, watched);
  for (const name of OPEN_FILE_CALLS) wrap(Deno.FsFile.prototype, name, watched);
  for (const name of CRYPTO_CALLS) wrap(SubtleCrypto.prototype, name, watched);
  wrap(Deno, "connect", (call) => inFlight(delayed(call().then((socket) => watchSocket(socket, true)))));
  const listen = Deno.listen;
  Object.assign(Deno, { listen: (options: Deno.TcpListenOptions) => watchListener(listen(options)) });
}

type Wrapper = (call: () => Promise<unknown>) => Promise<unknown>;

function wrap(owner: object, name: string, wrapper: Wrapper): void {
  const original = Reflect.get(owner, name);
  Reflect.set(owner, name, function (this: unknown, ...args: unknown[]) {
    return wrapper(() => Reflect.apply(original, this, args));
  });
}

async function inFlight<T>(call: Promise<T>): Promise<T> {
  pendingCount++;
  try {
    return await call;
  } finally {
    pendingCount--;
    finishedCount++;
  }
}

/** Only the result is delayed, so that calls still reach the operating system in their order. */
function delayed<T>(call: Promise<T>): Promise<T> {
  if (!IS_SLOW) return call;
  const pause = () =>
    inFlight(new Promise((resolve) => setTimeout(resolve, random.integer(0, DELAY_MS_MAX))));
  return call.then(
    (result) =>
      typeof result === "number" && result > DELAYED_BYTES_MAX ? result : pause().then(() => result),
    (error) => pause().then(() => Promise.reject(error)),
  );
}

function watchListener(listener: Deno.TcpListener): Deno.TcpListener {
  if (listener.addr.transport !== "tcp") return listener;
  const backlog = new Set<End>();
  backlogs.set(listener.addr.port, backlog);
  wrap(listener, "accept", (call) => {
    const waiter = { backlog };
    accepting.add(waiter);
    return delayed(call().then((socket) => watchSocket(socket, false))).finally(() =>
      accepting.delete(waiter)
    );
  });
  return listener;
}

function watchSocket(connection: unknown, isDialer: boolean): unknown {
  const socket = connection as Deno.TcpConn;
  if (socket.localAddr.transport !== "tcp") return socket;
  const end = pair(socket.localAddr.port, socket.remoteAddr.port, isDialer);
  wrap(socket, "read", async (call) => {
    reading.add(end);
    try {
      const count = await delayed(call());
      end.receivedBytes += Number(count);
      return count;
    } finally {
      reading.delete(end);
      finishedCount++;
    }
  });
  wrap(socket, "write", async (call) => {
    end.isWriting = true;
    try {
      const count = await delayed(call());
      end.sentBytes += Number(count);
      return count;
    } finally {
      end.isWriting = false;
    }
  });
  for (const name of ["close", "closeWrite"]) wrap(socket, name, (call) => (end.hasEnded = true, call()));
  return socket;
}

/** Creates an end, and links it to the other one if this process has that too. */
function pair(localPort: number, remotePort: number, isDialer: boolean): End {
  const end = new End();
  const peer = unpaired.get(`${remotePort} ${localPort}`);
  if (peer === undefined) {
    unpaired.set(`${localPort} ${remotePort}`, end);
    if (isDialer) backlogs.get(remotePort)?.add(end);
    return end;
  }
  unpaired.delete(`${remotePort} ${localPort}`);
  backlogs.get(localPort)?.delete(peer);
  [end.peer, peer.peer] = [peer, end];
  return end;
}

// The test runner preloads this module to delay the calls of every test.
if (IS_SLOW) watchIo();
