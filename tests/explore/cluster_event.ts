/** The kinds of events that can occur in a cluster state. */
import type { NodeId } from "../../core/base/ids.ts";
import { type Budget, NODES_MAX } from "./scope.ts";

export const EVENT_KINDS = [
  "deliver",
  "duplicate",
  "sync",
  "campaign",
  "propose",
  "read",
  "tick",
  "crash",
  "transfer",
  "change",
] as const;
export type EventKind = (typeof EVENT_KINDS)[number];

export interface ClusterEvent {
  readonly kind: EventKind;
  readonly node: NodeId;
  /** Depending on `kind`: the message ID, proposed value, read context, crash point or transfer target. */
  readonly argument: number;
}

/** The budget that each kind of event consumes. */
export const COST: Readonly<Partial<Record<EventKind, keyof Budget>>> = {
  duplicate: "duplicates",
  campaign: "campaigns",
  propose: "proposals",
  read: "reads",
  tick: "ticks",
  crash: "crashes",
  transfer: "transfers",
};

/** Packs an event into one number, which is stored with each state. */
export function encodeEvent({ kind, node, argument }: ClusterEvent): number {
  return (argument * NODES_MAX + node - 1) * EVENT_KINDS.length + EVENT_KINDS.indexOf(kind);
}

export function decodeEvent(code: number): ClusterEvent {
  const rest = Math.floor(code / EVENT_KINDS.length);
  return {
    kind: EVENT_KINDS[code % EVENT_KINDS.length]!,
    node: rest % NODES_MAX + 1,
    argument: Math.floor(rest / NODES_MAX),
  };
}
