import { createHmac, timingSafeEqual } from "node:crypto";
import type { NodeId } from "../../../core/base/ids.ts";

/** What a client shows to go on with a stream: good for one request, which gives the next one. */
export interface Baton {
  /** The member that holds the stream. */
  readonly member: NodeId;
  readonly stream: number;
  /** Counts the requests of the stream. */
  readonly sequence: number;
  readonly isInTransaction: boolean;
}

const MAC_CHARACTERS = 22;

/**
 * Signs batons with a key that only this process has, and for one owner: nobody can guess their way into the stream of somebody else,
 * nor use a baton that was found in a log.
 */
export class BatonSigner {
  readonly #key: Uint8Array;

  constructor(key: Uint8Array) {
    this.#key = key;
  }

  sign({ member, stream, sequence, isInTransaction }: Baton, owner: string): string {
    const text = `${member}.${stream}.${sequence}.${isInTransaction ? 1 : 0}`;
    return `${text}.${this.#mac(`${text} ${owner}`)}`;
  }

  /** Undefined for a baton that this process has not signed for that owner. */
  verify(text: string, owner: string): Baton | undefined {
    const baton = readBaton(text);
    if (baton === undefined) return undefined;
    const [given, expected] = [text, this.sign(baton, owner)].map((each) =>
      new TextEncoder().encode(each)
    ) as [
      Uint8Array,
      Uint8Array,
    ];
    return given.length === expected.length && timingSafeEqual(given, expected) ? baton : undefined;
  }

  #mac(text: string): string {
    return createHmac("sha256", this.#key).update(text).digest("base64url").slice(0, MAC_CHARACTERS);
  }
}

/** What a baton says, whoever signed it: enough to pass it on. */
export function readBaton(text: string): Baton | undefined {
  const match = /^(\d{1,15})\.(\d{1,15})\.(\d{1,15})\.([01])\.[\w-]{22}$/.exec(text);
  if (match === null) return undefined;
  const [member, stream, sequence, inTransaction] = match.slice(1).map(Number) as [
    number,
    number,
    number,
    number,
  ];
  return { member, stream, sequence, isInTransaction: inTransaction === 1 };
}

const RESPONSE_HEAD_BYTES = 200;

/** The baton that an answer begins with, which may be long; undefined where the stream is closed or there is none. */
export function batonOf(response: Uint8Array): string | undefined {
  const head = new TextDecoder().decode(response.subarray(0, RESPONSE_HEAD_BYTES));
  return /^\{"baton":"([^"]*)"/.exec(head)?.[1];
}
