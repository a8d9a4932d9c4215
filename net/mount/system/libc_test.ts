import { deepStrictEqual, throws } from "node:assert/strict";

Deno.test("a failed call reports its own error, although the runtime has overwritten errno", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  // The modules of net/mount load only on Linux.
  const { checked, cString, Errno, libc, Open, tryCall } = await import("./libc.ts");
  const { Descriptor } = await import("./descriptor.ts");
  const sockets = Descriptor.pair(Open.NONBLOCK | Open.CLOEXEC);
  using socket = sockets[0];
  using _peer = sockets[1];
  // This sets EAGAIN, as a futex wait in V8 does.
  const readNothing = () => libc.read(socket.number, new Uint8Array(1), 1n);

  let overwritesLeft = 2;
  const findMissing = () => {
    const result = libc.access(cString("/proc/self/missing"), 0);
    if (overwritesLeft-- > 0) readNothing();
    return result;
  };
  throws(() => checked(findMissing), { errno: Errno.NOENT });
  deepStrictEqual(tryCall(readNothing), -Errno.AGAIN);

  let calls = 0;
  const result = tryCall(() => {
    calls++;
    return findMissing();
  });
  deepStrictEqual([result, calls], [-Errno.NOENT, 1]);
});
