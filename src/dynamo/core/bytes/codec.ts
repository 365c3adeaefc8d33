/**
 * The binary form of everything that leaves a process: protobuf's wire format, written into one
 * growing buffer and read back strictly.
 *
 * Strict means canonical: a value has exactly one encoding, so equal records are equal bytes on
 * every peer. Fields come in ascending order of number, varints in their shortest form, default
 * values are left out, unknown fields are refused. `wire.proto` in `dynamo/protocol/` describes the
 * messages for implementers in other languages.
 *
 * Each field begins with a *tag*: its number times 8, plus its wire type. A *varint* has seven bits
 * of an integer in each byte, lowest first, and the bit 0x80 says that another byte follows.
 *
 * UTF-8 is encoded by hand. For a short key that is several times as fast as `TextEncoder`. The two
 * also differ for a malformed text: `TextEncoder` turns a lone surrogate into U+FFFD, whereas this
 * code encodes it like any other code point. Using `TextEncoder` would therefore change stored
 * bytes.
 */
import { partAsHex, toMapKey } from './bytes.ts'
import { StoreError } from '../errors.ts'

/** Protobuf wire types that the format uses. */
export const WireType = { varint: 0, fixed64: 1, bytes: 2 } as const

const SMALLEST_BUFFER_BYTES = 1024

/** Values of the characters of hexadecimal texts. */
const HEX_DIGITS = new Uint8Array(0x80)
for (let digit = 0; digit < 16; digit++) HEX_DIGITS[digit.toString(16).charCodeAt(0)] = digit

/**
 * Appends protobuf fields to one reusable buffer. Nested messages are written in place, without a
 * buffer of their own.
 */
export class Writer {
  #buffer: Uint8Array
  #length = 0

  constructor(capacity: number = SMALLEST_BUFFER_BYTES) {
    this.#buffer = new Uint8Array(capacity)
  }

  /** Bytes written since the last `reset`. */
  get length(): number {
    return this.#length
  }

  /** Bytes of the buffer, written or not. */
  get capacity(): number {
    return this.#buffer.length
  }

  /** The written bytes, as a view that the next write may invalidate. */
  view(): Uint8Array {
    return this.#buffer.subarray(0, this.#length)
  }

  /** The written bytes, as a copy of their own. */
  finish(): Uint8Array {
    return this.#buffer.slice(0, this.#length)
  }

  /**
   * Hands the written bytes over without a copy and starts again with a fresh buffer of `capacity`
   * bytes.
   */
  take(capacity: number = SMALLEST_BUFFER_BYTES): Uint8Array {
    const taken = this.view()
    this.#buffer = new Uint8Array(capacity)
    this.#length = 0
    return taken
  }

  /** Forgets what was written and keeps the buffer. */
  reset(): void {
    this.#length = 0
  }

  /** Appends an unsigned integer of at most 53 bits as a varint, without a tag. */
  varint(value: number): void {
    this.#reserve(8)
    let rest = value
    while (rest >= 0x80) {
      this.#buffer[this.#length++] = rest | 0x80
      rest = Math.floor(rest / 0x80)
    }
    this.#buffer[this.#length++] = rest
  }

  /**
   * Appends a 32-bit big-endian integer, without a tag: the length prefix of a frame. Returns its
   * offset for {@link patchUint32}.
   */
  uint32(value: number): number {
    this.#reserve(4)
    const offset = this.#length
    this.#length += 4
    this.patchUint32(offset, value)
    return offset
  }

  /** Overwrites the 32-bit big-endian integer at `offset`. */
  patchUint32(offset: number, value: number): void {
    this.#buffer[offset] = value >>> 24
    this.#buffer[offset + 1] = value >>> 16
    this.#buffer[offset + 2] = value >>> 8
    this.#buffer[offset + 3] = value
  }

  /** Appends bytes as they are, without a tag. */
  raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length)
    this.#buffer.set(bytes, this.#length)
    this.#length += bytes.length
  }

  /** Field of an unsigned integer; zero is the default and is left out. */
  uint(field: number, value: number): void {
    if (value === 0) return
    this.varint(field * 8 + WireType.varint)
    this.varint(value)
  }

  /** Field of a boolean; false is left out. */
  bool(field: number, value: boolean): void {
    this.uint(field, value ? 1 : 0)
  }

  /** Field of a byte string; an empty one is left out unless `always`. */
  bytes(field: number, value: Uint8Array, always = false): void {
    if (value.length === 0 && !always) return
    this.varint(field * 8 + WireType.bytes)
    this.varint(value.length)
    this.raw(value)
  }

  /**
   * Field of a text in UTF-8; an empty one is left out unless `always`. The text must be well
   * formed.
   */
  string(field: number, value: string, always = false): void {
    if (value.length === 0 && !always) return
    const start = this.begin(field)
    this.#utf8(value)
    this.end(start)
  }

  /**
   * Field of byte string given as hexadecimal text: identifiers are text in memory and bytes on the
   * wire.
   */
  hex(field: number, value: string): void {
    this.varint(field * 8 + WireType.bytes)
    this.varint(value.length / 2)
    this.rawHex(value)
  }

  /** Appends the bytes of a hexadecimal text, without a tag. */
  rawHex(value: string): void {
    this.#reserve(value.length / 2)
    const buffer = this.#buffer
    let at = this.#length
    for (let index = 0; index < value.length; index += 2)
      buffer[at++] =
        ((HEX_DIGITS[value.charCodeAt(index)] as number) << 4) |
        (HEX_DIGITS[value.charCodeAt(index + 1)] as number)
    this.#length = at
  }

  /** Field of a nested message, written by `body`. */
  message(field: number, body: (out: Writer) => void): void {
    const start = this.begin(field)
    body(this)
    this.end(start)
  }

  /**
   * Begins the field of a nested message, and returns what {@link end} needs. With a good guess of
   * its size, the body is never moved.
   */
  begin(field: number, guessedBytes = 0): number {
    this.varint(field * 8 + WireType.bytes)
    const start = this.#length
    this.varint(guessedBytes)
    return start
  }

  /**
   * Ends a nested message. `begin` has written a guessed length, which this replaces by the real
   * one.
   */
  end(start: number): void {
    // The body begins after the guessed length, a varint whose last byte is below 0x80.
    let bodyStart = start + 1
    while ((this.#buffer[bodyStart - 1] as number) >= 0x80) bodyStart++
    const size = this.#length - bodyStart
    // The body moves if its real length takes more or fewer bytes than the guess did.
    const newBodyStart = start + varintBytes(size)
    this.#reserve(8)
    if (newBodyStart !== bodyStart) this.#buffer.copyWithin(newBodyStart, bodyStart, this.#length)
    this.#length = start
    this.varint(size)
    this.#length += size
  }

  #utf8(text: string): void {
    for (let index = 0; index < text.length; index++) {
      const point = text.codePointAt(index) as number
      if (point > 0xffff) index++
      this.#reserve(4)
      if (point < 0x80) this.#buffer[this.#length++] = point
      else if (point < 0x800) this.#multiByte(0xc0 | (point >> 6), point, 1)
      else if (point < 0x10000) this.#multiByte(0xe0 | (point >> 12), point, 2)
      else this.#multiByte(0xf0 | (point >> 18), point, 3)
    }
  }

  #multiByte(lead: number, point: number, continuations: number): void {
    this.#buffer[this.#length++] = lead
    for (let left = continuations - 1; left >= 0; left--)
      this.#buffer[this.#length++] = 0x80 | ((point >> (6 * left)) & 0x3f)
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes
    if (needed <= this.#buffer.length) return
    const grown = new Uint8Array(Math.max(needed, this.#buffer.length * 2))
    grown.set(this.#buffer.subarray(0, this.#length))
    this.#buffer = grown
  }
}

/** Reads protobuf fields strictly; every fault throws a `StoreError` with an `ERR_WIRE_*` code. */
export class Reader {
  readonly #bytes: Uint8Array
  #offset: number
  readonly #end: number
  #lastField = 0
  #wireType: number = WireType.varint

  constructor(bytes: Uint8Array, offset = 0, end: number = bytes.length) {
    this.#bytes = bytes
    this.#offset = offset
    this.#end = end
  }

  /** Bytes not read yet. */
  get remaining(): number {
    return this.#end - this.#offset
  }

  /** A varint without a tag: shortest form, at most 53 bits. */
  varint(): number {
    let value = 0
    let scale = 1
    for (let length = 1; length <= 8; length++) {
      if (this.#offset >= this.#end) throw malformed('ERR_WIRE_BAD_VARINT', 'a varint ends early')
      const byte = this.#bytes[this.#offset++] as number
      value += (byte & 0x7f) * scale
      if (byte < 0x80) {
        if (byte === 0 && length > 1)
          throw malformed('ERR_WIRE_BAD_VARINT', 'a varint is not in its shortest form')
        if (value > Number.MAX_SAFE_INTEGER)
          throw malformed('ERR_WIRE_BAD_VARINT', 'a varint exceeds 53 bits')
        return value
      }
      scale *= 0x80
    }
    throw malformed('ERR_WIRE_BAD_VARINT', 'a varint exceeds 53 bits')
  }

  /**
   * Number of the next field, or 0 at the end. Fields must ascend; a number in `repeated` may come
   * again right after itself.
   */
  field(repeated?: readonly number[]): number {
    if (this.#offset === this.#end) return 0
    const tag = this.varint()
    const field = Math.floor(tag / 8)
    this.#wireType = tag % 8
    const inOrder =
      field > this.#lastField || (field === this.#lastField && repeated?.includes(field) === true)
    if (field === 0 || !inOrder)
      throw malformed('ERR_WIRE_MALFORMED', `field ${field} is out of order`)
    this.#lastField = field
    return field
  }

  /**
   * Value of an unsigned integer field; `max` bounds it. Zero is malformed: it is the default and
   * is left out.
   */
  uint(max: number = Number.MAX_SAFE_INTEGER): number {
    this.#expect(WireType.varint)
    const value = this.varint()
    if (value === 0 || value > max)
      throw malformed('ERR_WIRE_MALFORMED', `an integer is not within 1..${max}`)
    return value
  }

  /** Value of a boolean field. */
  bool(): boolean {
    return this.uint(1) === 1
  }

  /** Value of a byte string field of at most `bytesMax` bytes, as a view of the input. */
  bytes(bytesMax: number): Uint8Array {
    return this.#bytes.subarray(this.#skipBody(bytesMax), this.#offset)
  }

  /** Value of a text field in valid UTF-8, of at most `bytesMax` bytes. */
  string(bytesMax: number): string {
    const bytes = this.bytes(bytesMax)
    const text = decodeUtf8(bytes)
    if (text === undefined) throw malformed('ERR_WIRE_MALFORMED', 'a text is not valid UTF-8')
    return text
  }

  /** Value of a byte string field of exactly `length` bytes, as hexadecimal text. */
  hex(length: number): string {
    const start = this.#skipBody(length)
    const end = this.#offset
    if (end - start !== length)
      throw malformed(
        'ERR_WIRE_MALFORMED',
        `an identifier has ${end - start} bytes instead of ${length}`
      )
    return partAsHex(this.#bytes, start, end)
  }

  /** A reader of a nested message field of at most `bytesMax` bytes. */
  message(bytesMax: number): Reader {
    return new Reader(this.#bytes, this.#skipBody(bytesMax), this.#offset)
  }

  /** Throws the error for an unknown field. */
  unknown(field: number): never {
    throw malformed('ERR_WIRE_MALFORMED', `field ${field} is unknown`)
  }

  /** Throws unless every byte was read. */
  finish(): void {
    if (this.#offset !== this.#end)
      throw malformed('ERR_WIRE_TRAILING_BYTES', `${this.remaining} bytes follow the message`)
  }

  /** Moves past the bytes of a field that has a length, and returns where those bytes begin. */
  #skipBody(bytesMax: number): number {
    this.#expect(WireType.bytes)
    const length = this.varint()
    if (length > bytesMax)
      throw malformed('ERR_WIRE_MALFORMED', `a field of ${length} bytes exceeds ${bytesMax}`)
    if (length > this.remaining)
      throw malformed('ERR_WIRE_MALFORMED', 'a field is longer than its message')
    const start = this.#offset
    this.#offset += length
    return start
  }

  #expect(wireType: number): void {
    if (this.#wireType !== wireType)
      throw malformed(
        'ERR_WIRE_MALFORMED',
        `field ${this.#lastField} has wire type ${this.#wireType}`
      )
  }
}

/** Every runtime has this global, but `core` is compiled without the types of any runtime. */
declare const TextDecoder: new (
  encoding: 'utf-8',
  options: { readonly fatal: boolean; readonly ignoreBOM: boolean }
) => { decode(bytes: Uint8Array): string }

/** With `ignoreBOM`, a byte order mark stays in the text, so that no two keys have the same text. */
const decoder = /* @__PURE__ */ new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/**
 * Text of UTF-8 bytes, or `undefined` when they are not well formed (overlong forms and surrogates
 * included).
 */
export function decodeUtf8(bytes: Uint8Array): string | undefined {
  if (isShortAscii(bytes)) return toMapKey(bytes)
  try {
    return decoder.decode(bytes)
  } catch {
    return undefined
  }
}

/** A short ASCII text, such as the id of an entry, is decoded faster without `TextDecoder`. */
function isShortAscii(bytes: Uint8Array): boolean {
  if (bytes.length > 64) return false
  let index = 0
  while (index < bytes.length && (bytes[index] as number) < 0x80) index++
  return index === bytes.length
}

/** UTF-8 bytes of a well-formed text. */
export function encodeUtf8(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length)
  for (let index = 0; index < text.length; index++) {
    const unit = text.charCodeAt(index)
    if (unit >= 0x80) return encodeBeyondAscii(text)
    bytes[index] = unit
  }
  return bytes
}

function encodeBeyondAscii(text: string): Uint8Array {
  const out = new Writer(text.length * 3 + 8)
  out.string(1, text, true)
  // The text follows a tag of one byte and its length, a varint whose last byte is below 0x80.
  // Both are skipped by hand, so that `dynamesh/core` needs no `Reader`.
  const field = out.view()
  return field.slice(field.findIndex((byte, index) => index > 0 && byte < 0x80) + 1)
}

function varintBytes(value: number): number {
  let bytes = 1
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes++
  return bytes
}

function malformed(
  code: 'ERR_WIRE_BAD_VARINT' | 'ERR_WIRE_MALFORMED' | 'ERR_WIRE_TRAILING_BYTES',
  what: string
): StoreError {
  return new StoreError(code, `The bytes are not a valid message: ${what}.`)
}
