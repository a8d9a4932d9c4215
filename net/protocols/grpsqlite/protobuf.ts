/** A table-driven Protocol Buffers codec. Fields that are not in a message's table are skipped. */
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";

interface Scalars {
  readonly string: string;
  readonly bytes: Uint8Array;
  readonly bool: boolean;
  /** Any integer type. Values outside the safe integer range lose precision. */
  readonly int: number;
  /** An unsigned 64-bit integer that must be exact. */
  readonly uint64: bigint;
}

/**
 * Describes a message by mapping each field name to its number and type. A type of `Fields` denotes a nested
 * message, and `[Fields]` denotes a repeated message.
 */
interface Fields {
  readonly [name: string]: readonly [number, keyof Scalars | Fields | readonly [Fields]];
}

export type MessageOf<F extends Fields> = {
  readonly [N in keyof F]: F[N][1] extends keyof Scalars ? Scalars[F[N][1]]
    : F[N][1] extends readonly [infer G extends Fields] ? readonly MessageOf<G>[]
    : F[N][1] extends Fields ? MessageOf<F[N][1]>
    : never;
};

/** Maps the methods of a service to their request and response types. */
export interface CallTable {
  readonly [name: string]: { readonly request: Fields; readonly response: Fields };
}

/** Thrown when bytes do not decode as the expected message. */
export class ProtobufError extends Error {
  override name = "ProtobufError";
}

/**
 * The maximum number of fields to decode. The limit stops unauthenticated clients from blocking the event
 * loop. The largest valid request has 32,768 minimum-size pages, and each page takes four fields.
 */
const FIELDS_MAX = 150_000;

const EMPTY = { string: "", bytes: new Uint8Array(0), bool: false, int: 0, uint64: 0n } as const;

/** @throws ProtobufError */
export function decodeMessage<F extends Fields>(fields: F, bytes: Uint8Array): MessageOf<F> {
  try {
    return read(fields, bytes, { count: 0 }) as MessageOf<F>;
  } catch (cause) {
    throw new ProtobufError(`Cannot read the message: ${(cause as Error).message}`, { cause });
  }
}

function read(fields: Fields, bytes: Uint8Array, seen: { count: number }): Record<string, unknown> {
  const message: Record<string, unknown> = {};
  const names = new Map<number, string>();
  for (const [name, [number, type]] of Object.entries(fields)) {
    names.set(number, name);
    message[name] = typeof type === "string"
      ? EMPTY[type]
      : isRepeated(type)
      ? []
      : read(type, EMPTY.bytes, seen);
  }
  const reader = new BinaryReader(bytes);
  while (reader.pos < reader.len) {
    if (++seen.count > FIELDS_MAX) throw new Error(`it has more than ${FIELDS_MAX} fields`);
    const [number, wireType] = reader.tag();
    const name = names.get(number);
    if (name === undefined) {
      reader.skip(wireType, number);
      continue;
    }
    const [, type] = fields[name]!;
    if (wireType !== wireTypeOf(type)) throw new Error(`its field ${name} has wire type ${wireType}`);
    if (typeof type === "string") message[name] = readScalar(reader, type);
    else if (isRepeated(type)) (message[name] as object[]).push(read(type[0], reader.bytes(), seen));
    else message[name] = read(type, reader.bytes(), seen);
  }
  return message;
}

function readScalar(reader: BinaryReader, type: keyof Scalars): Scalars[keyof Scalars] {
  switch (type) {
    case "string":
      return reader.string(true);
    case "bytes":
      return reader.bytes();
    case "bool":
      return reader.bool();
    case "int":
      return Number(reader.int64());
    case "uint64":
      return BigInt(reader.uint64());
  }
}

/** Omitted fields decode as their default value. */
export function encodeMessage<F extends Fields>(fields: F, message: Partial<MessageOf<F>>): Uint8Array {
  const writer = new BinaryWriter();
  write(writer, fields, message);
  return writer.finish();
}

function write(writer: BinaryWriter, fields: Fields, message: Readonly<Record<string, unknown>>): void {
  for (const [name, [number, type]] of Object.entries(fields)) {
    const value = message[name];
    if (value === undefined || (typeof type === "string" && value === EMPTY[type])) continue;
    const tag = () => writer.tag(number, wireTypeOf(type));
    if (type === "string") tag().string(value as string);
    else if (type === "bytes") tag().bytes(value as Uint8Array);
    else if (typeof type === "string") {
      tag().int64(BigInt.asIntN(64, BigInt(value as number | bigint | boolean)));
    } else {
      for (const each of isRepeated(type) ? value as object[] : [value as object]) {
        tag().fork();
        write(writer, isRepeated(type) ? type[0] : type, each as Record<string, unknown>);
        writer.join();
      }
    }
  }
}

function wireTypeOf(type: Fields[string][1]): WireType {
  return type === "bool" || type === "int" || type === "uint64" ? WireType.Varint : WireType.LengthDelimited;
}

function isRepeated(type: Fields | readonly [Fields]): type is readonly [Fields] {
  return Array.isArray(type);
}
