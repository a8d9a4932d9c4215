/** How well a node could lead. Higher is better. The values are part of the peer protocol. */
export const FITNESS = {
  /** The node cannot run SQL or cannot store its Raft log. */
  unable: 0,
  /** The node serves only reads, and writes that free disk space. */
  diskFull: 1,
  /** The node serves requests, but may soon be unable to. */
  impaired: 2,
  healthy: 3,
} as const;

export type Fitness = typeof FITNESS[keyof typeof FITNESS];
