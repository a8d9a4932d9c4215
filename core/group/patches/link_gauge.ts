import type { Milliseconds } from "../../base/ids.ts";

/** Below this delay, scheduling noise hides the link. */
const DELAY_MS_MIN = 5;
/** A probe may trail its baseline by this much, because the follower handles the append between them. */
const GAP_MS_MIN = 2;
/** In a router's shared queue, a probe trails its baseline by only one append, although many are waiting. */
const GAP_WEIGHT = 10;
/** A faster link (about 500 Mbit/s to each follower) carries whole pages as fast as a node can write them. */
const FAST_BYTES_PER_MS = 64_000;
/** The allowance for jitter, as a multiple of the idle round-trip time. */
const ROUND_TRIPS_MAX = 1.25;
/** A link is slow after consecutive probes were this late in total. */
const LATE_MS_TOTAL = 300;
/** One probe counts for at most this much, because a process may have paused. */
const LATE_MS_PER_PROBE = 100;
const PROBE_INTERVAL_MS = 50;
/** An unanswered probe is considered lost after this long. */
const PROBE_TIMEOUT_MS = 30_000;
/** A slow link is retested after this multiple of its last delay, so that tests use about 2% of it. */
const RETEST_FACTOR = 50;
const RETEST_MS = { min: 5_000, max: 60_000 } as const;
/** Patches have emptied the link, so a retest sends whole appends up to this size or time before its probe. */
const RETEST_SPAN = { bytes: 256 * 1024, ms: 100 } as const;
/** A larger append would block a slow link for long, so it serves as a test only if no smaller one comes. */
const RETEST_APPEND_BYTES_MAX = 512 * 1024;

interface Probe {
  readonly baselineId: number;
  readonly id: number;
  /** When the echo is due on an idle, fast link. */
  readonly dueMs: Milliseconds;
  /** How long after the baseline's echo the probe's echo is due. */
  readonly gapMs: Milliseconds;
  baselineEchoMs: Milliseconds | undefined;
}

/**
 * Decides whether the link to one follower is the bottleneck. A probe travels behind a whole append, and the follower
 * echoes it without waiting for its disk. A second probe, the baseline, bypasses the appends. A busy CPU delays
 * both probes, whereas a saturated link delays the one behind the appends more.
 */
export class LinkGauge {
  #lateMs: Milliseconds = 0;
  #nextProbeMs: Milliseconds = -Infinity;
  #probe: Probe | undefined;
  #probeCount = 0;
  #retest: { readonly startMs: Milliseconds; bytes: number } | undefined;

  get isSlow(): boolean {
    return this.#lateMs >= LATE_MS_TOTAL;
  }

  /** Decides how to send the next append. `probed` means whole, between a baseline and a probe. */
  choose(nowMs: Milliseconds, bytes: number): "whole" | "probed" | "patched" {
    if (!this.isSlow) return nowMs < this.#nextProbeMs ? "whole" : "probed";
    if (nowMs < this.#nextProbeMs + (bytes > RETEST_APPEND_BYTES_MAX ? RETEST_MS.max : 0)) return "patched";
    const retest = this.#retest ??= { startMs: nowMs, bytes: 0 };
    retest.bytes += bytes;
    if (retest.bytes < RETEST_SPAN.bytes && nowMs < retest.startMs + RETEST_SPAN.ms) return "whole";
    this.#retest = undefined;
    return "probed";
  }

  /** A slow link stays slow, because the follower will need patches to catch up. */
  onDisconnected(nowMs: Milliseconds): void {
    this.#probe = undefined;
    this.#nextProbeMs = nowMs + (this.isSlow ? RETEST_MS.min : 0);
  }

  startProbe(
    nowMs: Milliseconds,
    bytes: number,
    roundTripMs: Milliseconds,
  ): Pick<Probe, "baselineId" | "id"> {
    const transferMs = bytes / FAST_BYTES_PER_MS;
    this.#nextProbeMs = nowMs + PROBE_TIMEOUT_MS;
    this.#probe = {
      baselineId: ++this.#probeCount,
      id: ++this.#probeCount,
      dueMs: nowMs + DELAY_MS_MIN + ROUND_TRIPS_MAX * roundTripMs + transferMs,
      gapMs: GAP_MS_MIN + transferMs,
      baselineEchoMs: undefined,
    };
    return this.#probe;
  }

  onEcho(nowMs: Milliseconds, id: number): void {
    const probe = this.#probe;
    if (id === probe?.baselineId) probe.baselineEchoMs ??= nowMs;
    if (id !== probe?.id) return;
    this.#probe = undefined;
    const overdueMs = nowMs - probe.dueMs;
    const lateMs = Math.min(overdueMs, GAP_WEIGHT * (nowMs - (probe.baselineEchoMs ?? nowMs) - probe.gapMs));
    // A congested link can lose the baseline's packet, so its absence does not show that the link has recovered.
    const isInconclusive = this.isSlow && overdueMs > 0 && probe.baselineEchoMs === undefined;
    if (lateMs > 0) this.#lateMs += Math.min(lateMs, LATE_MS_PER_PROBE);
    else if (!isInconclusive) this.#lateMs = 0;
    const retestMs = Math.min(Math.max(RETEST_FACTOR * lateMs, RETEST_MS.min), RETEST_MS.max);
    this.#nextProbeMs = nowMs + (this.isSlow ? retestMs : PROBE_INTERVAL_MS);
  }
}
