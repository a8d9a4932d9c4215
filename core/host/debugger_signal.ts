/** Linux's numbers, on x86-64 and AArch64. */
const SIGUSR1 = 10;
const SIG_IGN = 1n;
const SIG_BLOCK = 0;
const SIGNAL_SET_WORDS = 16;

/**
 * Deno opens its debugger's port on SIGUSR1, even if the program listens for that signal, and has no option against
 * it. This function ignores the signal, and blocks it for the child processes, which get no FFI permission. It does
 * nothing without that permission, or on other systems.
 */
export function ignoreDebuggerSignal(): void {
  if (Deno.build.os !== "linux" || Deno.permissions.querySync({ name: "ffi" }).state !== "granted") return;
  const libc = Deno.dlopen("libc.so.6", {
    signal: { parameters: ["i32", "usize"], result: "usize" },
    sigprocmask: { parameters: ["i32", "buffer", "buffer"], result: "i32" },
  });
  // Deno installs its handler only once, so it must do that first.
  Deno.addSignalListener("SIGUSR1", () => {});
  libc.symbols.signal(SIGUSR1, SIG_IGN);
  // A child's Deno replaces an ignored signal's disposition, but keeps the mask that it inherits from this thread.
  const signals = new BigUint64Array(SIGNAL_SET_WORDS);
  signals[0] = 1n << BigInt(SIGUSR1 - 1);
  libc.symbols.sigprocmask(SIG_BLOCK, signals, null);
  libc.close();
}

/** Revokes the FFI permission, unless the user granted all permissions: Deno then would no longer open /dev or /proc. */
export function revokeNativeCalls(): void {
  if (Deno.permissions.querySync({ name: "sys" }).state !== "granted") {
    Deno.permissions.revokeSync({ name: "ffi" });
  }
}
