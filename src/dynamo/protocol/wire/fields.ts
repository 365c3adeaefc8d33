/**
 * The field types of messages (`messages.ts`). Each says how a value is written, read and bounded,
 * and what its type is called in `wire.proto`. In the functions here, `number` is the field's
 * number, and `most` is its largest value or length.
 *
 * The writer omits a field that has its default value, such as 0, false or no bytes. The reader
 * refuses such a value if it is written out, so a message has only one encoding.
 */
import { Reader, Writer } from '../../core/bytes/codec.ts'
import { isStoreError, StoreError } from '../../core/errors.ts'
import { peerIdBytesMax, type PeerId } from '../../core/identifiers.ts'
import { frameBytesMax, messageEntriesMax } from '../../core/limits.ts'
import {
  packPartitions,
  partitionSetBytesMax,
  unpackPartitions
} from '../../core/ring/partition-set.ts'

export interface Field<Value> {
  readonly number: number
  /** Its type in `wire.proto`, with `repeated` or `optional`. */
  readonly proto: string
  /**
   * The value of an omitted field. If that is `undefined`, `isNeeded` tells whether the field is
   * required or optional.
   */
  readonly absent: Value | undefined
  readonly isNeeded: boolean
  /** The wire version that added this field to its message; see `versions.ts`. */
  readonly since?: number
  write(out: Writer, value: Value): void
  /** Reads one occurrence. `before` has the earlier items of a list. */
  read(reader: Reader, before: Value): Value
}

export type Fields = Readonly<Record<string, Field<unknown>>>

export type ValuesOf<Table> = {
  readonly [Name in keyof Table]: Table[Name] extends Field<infer Value> ? Value : never
}

const none: readonly never[] = []
const noBytes: Uint8Array = new Uint8Array(0)

/** Refuses bytes that are not the canonical encoding of `what`. Throws `ERR_WIRE_MALFORMED`. */
export function need(condition: boolean, what: string): asserts condition {
  if (!condition)
    throw new StoreError(
      'ERR_WIRE_MALFORMED',
      `The bytes are not ${what}: a field is missing or out of bounds.`
    )
}

function field<Value>(
  number: number,
  proto: string,
  absent: Value | undefined,
  write: (out: Writer, value: Value) => void,
  read: (reader: Reader, before: Value) => Value
): Field<Value> {
  return { number, proto, absent, isNeeded: false, write, read }
}

/** Makes a field required. */
export function needed<Value>(other: Field<Value>): Field<Exclude<Value, undefined>> {
  return { ...(other as Field<Exclude<Value, undefined>>), absent: undefined, isNeeded: true }
}

/** A whole number; 0 is left out. */
export function uint(number: number, most: number = Number.MAX_SAFE_INTEGER): Field<number> {
  return field(
    number,
    most < 2 ** 32 ? 'uint32' : 'uint64',
    0,
    (out, value) => out.uint(number, value),
    reader => reader.uint(most)
  )
}

/** The id that matches a reply to its request between two peers. It is never 0. */
export function id(): Field<number> {
  return needed(uint(1))
}

export function bool(number: number): Field<boolean> {
  return field(
    number,
    'bool',
    false,
    (out, value) => out.bool(number, value),
    reader => reader.bool()
  )
}

/** Bytes, as a view of the message; omitted when empty. The length must be a multiple of `unit`. */
export function bytes(number: number, most: number, unit = 1): Field<Uint8Array> {
  return field(
    number,
    'bytes',
    noBytes,
    (out, value) => out.bytes(number, value),
    reader => {
      const read = reader.bytes(most)
      need(read.length > 0 && read.length % unit === 0, `a list of ${unit} bytes each`)
      return read
    }
  )
}

/** Bytes for which empty and absent differ. The `true` below has empty bytes written out too. */
export function optionalBytes(number: number, most: number): Field<Uint8Array | undefined> {
  return field<Uint8Array | undefined>(
    number,
    'optional bytes',
    undefined,
    (out, value) => (value === undefined ? undefined : out.bytes(number, value, true)),
    reader => reader.bytes(most)
  )
}

/** An identifier or a digest of `length` bytes, as hexadecimal text. */
export function hex<Text extends string = string>(number: number, length: number): Field<Text> {
  const write = (out: Writer, value: Text): void => out.hex(number, value)
  return needed(
    field<Text>(number, 'bytes', undefined, write, reader => reader.hex(length) as Text)
  )
}

/** Like {@link hex}, for an identifier that may be absent. */
export function optionalHex(number: number, length: number): Field<string | undefined> {
  const write = (out: Writer, value: string | undefined): void =>
    value === undefined ? undefined : out.hex(number, value)
  return field<string | undefined>(number, 'bytes', undefined, write, reader => reader.hex(length))
}

/** An enumeration, numbered from 1. */
export function word<Word extends string>(number: number, words: readonly Word[]): Field<Word> {
  const write = (out: Writer, value: Word): void => out.uint(number, words.indexOf(value) + 1)
  return needed(
    field<Word>(
      number,
      'uint32',
      undefined,
      write,
      reader => words[reader.uint(words.length) - 1] as Word
    )
  )
}

/** Up to `most` values of an enumeration, as one byte each. */
export function words<Word extends string>(
  number: number,
  all: readonly Word[],
  most: number
): Field<readonly Word[]> {
  const pack = (some: readonly Word[]): Uint8Array =>
    Uint8Array.from(some, each => all.indexOf(each) + 1)
  const wordOf = (byte: number): Word => {
    need(byte > 0 && byte <= all.length, 'a list of known values')
    return all[byte - 1] as Word
  }
  return packed(number, most, pack, bytes => Array.from(bytes, wordOf))
}

/** A nested message with its own encoder and decoder. */
export function nested<Value>(
  number: number,
  proto: string,
  write: (out: Writer, value: Value) => void,
  read: (reader: Reader) => Value,
  most: number = frameBytesMax,
  guessBytes?: (value: Value) => number
): Field<Value | undefined> {
  return field<Value | undefined>(
    number,
    proto,
    undefined,
    (out, value) => {
      if (value === undefined) return
      const start = out.begin(number, guessBytes?.(value))
      write(out, value)
      out.end(start)
    },
    reader => read(reader.message(most))
  )
}

/** A nested message that is defined by a table of fields. */
export function part<Value>(
  number: number,
  proto: string,
  { write, read }: Codec<Value>
): Field<Value | undefined> {
  return nested(number, proto, write, read)
}

/** A repeated field of up to `most` items. */
export function list<Value>(
  one: Field<Value>,
  most: number = messageEntriesMax
): Field<readonly Exclude<Value, undefined>[]> {
  type Item = Exclude<Value, undefined>
  return field<readonly Item[]>(
    one.number,
    `repeated ${one.proto}`,
    none,
    (out, values) => {
      for (const value of values) one.write(out, value)
    },
    (reader, before) => {
      need(before.length < most, `a list of at most ${most}`)
      const item = one.read(reader, undefined as Value) as Item
      // The empty default is shared, so the first item starts a new array.
      if (before.length === 0) return [item]
      ;(before as Item[]).push(item)
      return before
    }
  )
}

/** Text that is not empty. */
export function text<Text extends string = string>(number: number, bytesMax: number): Field<Text> {
  const read = (reader: Reader): Text => {
    const found = reader.string(bytesMax)
    need(found !== '', 'a text')
    return found as Text
  }
  return needed(
    field<Text>(number, 'string', undefined, (out, value) => out.string(number, value), read)
  )
}

export function peer(number: number): Field<PeerId> {
  return text(number, peerIdBytesMax)
}

export function peers(number: number): Field<readonly PeerId[]> {
  return list(peer(number))
}

/**
 * Small numbers, ascending, as one bit each: the lowest bit of the first byte is number 0, and the
 * last byte is not empty.
 */
export function numbers(number: number, most: number): Field<readonly number[]> {
  return packed(number, most / 8, packNumbers, bits => {
    need(bits.at(-1) !== 0, 'numbers in their shortest form')
    return unpackNumbers(bits)
  })
}

/** Partitions, one bit each. */
export function partitionSet(number: number): Field<ReadonlySet<number>> {
  const write = (out: Writer, partitions: ReadonlySet<number>): void =>
    out.bytes(number, packPartitions(partitions))
  return field(number, 'bytes', new Set(), write, reader => {
    const bits = reader.bytes(partitionSetBytesMax)
    need((bits.at(-1) ?? 0) !== 0, 'partitions in their shortest form')
    return unpackPartitions(bits)
  })
}

/** A list with a custom encoding in one bytes field. */
export function packed<Item>(
  number: number,
  bytesMax: number,
  pack: (items: readonly Item[]) => Uint8Array,
  unpack: (bytes: Uint8Array) => readonly Item[]
): Field<readonly Item[]> {
  return field<readonly Item[]>(
    number,
    'bytes',
    none,
    (out, items) => out.bytes(number, pack(items)),
    reader => {
      const read = reader.bytes(bytesMax)
      need(read.length > 0, 'a list that is left out where it is empty')
      return unpack(read)
    }
  )
}

export interface Codec<Value> {
  /** Leaves out the fields that are newer than `version`. */
  write(out: Writer, value: Value, version?: number): void
  /** Reads to the end of the message. */
  read(reader: Reader): Value
}

interface NamedField {
  readonly name: string
  readonly field: Field<unknown>
  readonly since: number
}

/**
 * Makes the codec for a table of fields. `what` names the message in errors, and `isValid` checks
 * rules across fields. `also` has properties that are not on the wire, such as a message's `type`,
 * and that each decoded message gets.
 */
export function codecOf<Table extends Fields>(
  what: string,
  table: Table,
  isValid?: (message: ValuesOf<Table>) => boolean,
  also: object = {}
): Codec<ValuesOf<Table>> {
  const named: readonly NamedField[] = Object.entries(table).map(([name, field]) => ({
    name,
    field,
    since: field.since ?? 1
  }))
  const byNumber: (NamedField | undefined)[] = []
  for (const each of named) byNumber[each.field.number] = each
  const repeated = named
    .filter(({ field }) => field.proto.startsWith('repeated'))
    .map(({ field }) => field.number)
  const blank = {
    ...also,
    ...Object.fromEntries(named.map(({ name, field }) => [name, field.absent]))
  }
  const mustHave = named.filter(({ field }) => field.isNeeded).map(({ name }) => name)
  return {
    write: (out, message, version = Infinity) => {
      for (const { name, field, since } of named)
        if (since <= version) field.write(out, (message as Record<string, unknown>)[name])
    },
    read: reader => {
      const message: Record<string, unknown> = Object.assign({}, blank)
      for (let number = reader.field(repeated); number !== 0; number = reader.field(repeated)) {
        const found = byNumber[number]
        if (found === undefined) return reader.unknown(number)
        message[found.name] = found.field.read(reader, message[found.name])
      }
      for (const name of mustHave) need(message[name] !== undefined, what)
      need(isValid === undefined || isValid(message as ValuesOf<Table>), what)
      return message as ValuesOf<Table>
    }
  }
}

/**
 * Wraps a codec so that a value which goes to many peers is encoded only once. The cached bytes are
 * the same for every receiver, whatever its wire version. So the codec must have no field with
 * `since`, which would have to be left out for older peers.
 */
export function encodedOnce<Value extends object>({ write, read }: Codec<Value>): Codec<Value> {
  const encoded = new WeakMap<Value, Uint8Array>()
  const encode = (value: Value): Uint8Array => {
    const out = new Writer(256)
    write(out, value)
    const made = out.finish()
    encoded.set(value, made)
    return made
  }
  return { write: (out, value) => out.raw(encoded.get(value) ?? encode(value)), read }
}

/** The codec of a stored row. A row that is absent or cannot be read decodes to `undefined`. */
export function rowCodec<Table extends Fields>(
  what: string,
  table: Table
): {
  encode(row: ValuesOf<Table>): Uint8Array
  decode(stored: Uint8Array | undefined): ValuesOf<Table> | undefined
} {
  const codec = codecOf(what, table)
  return {
    encode: row => {
      const out = new Writer(64)
      codec.write(out, row)
      return out.finish()
    },
    decode: stored => {
      try {
        return stored === undefined || stored.length === 0
          ? undefined
          : codec.read(new Reader(stored))
      } catch (error) {
        if (!isStoreError(error)) throw error
        return undefined
      }
    }
  }
}

function packNumbers(items: readonly number[]): Uint8Array {
  const last = items.at(-1)
  const bits = new Uint8Array(last === undefined ? 0 : (last >> 3) + 1)
  for (const item of items) bits[item >> 3] = (bits[item >> 3] ?? 0) | (1 << (item & 7))
  return bits
}

function unpackNumbers(bits: Uint8Array): readonly number[] {
  const all = Array.from({ length: bits.length * 8 }, (_, item) => item)
  return all.filter(item => (((bits[item >> 3] ?? 0) >> (item & 7)) & 1) === 1)
}
