/**
 * Converts a peer's results and options to plain JSON and back, for the control socket
 * (`server.ts`). Bytes become base64url, and an absent value is `null` or left out. Stored values
 * travel in a *frame* instead, which is a JSON *head* followed by raw bytes (`frame.ts`).
 */
import { decodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { fromBase64Url, toBase64Url } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type {
  DeleteOptions,
  GetResult,
  PutResult,
  SiblingInfo
} from '../../../store/api/requests.ts'
import type { KeyInfo, KeyPlacement } from '../../../store/api/status.ts'
import { decodeFrame, encodeFrame } from './frame.ts'

/** A JSON object whose fields are not known yet. */
export type Plain = Readonly<Record<string, unknown>>

/** The bytes of a base64url field; `undefined` when the field is absent. */
export function bytesField(head: Plain, name: string): Uint8Array | undefined {
  const text = textField(head, name)
  if (text === undefined) return undefined
  const bytes = fromBase64Url(text)
  if (bytes === undefined) throw badField(name, 'base64url text')
  return bytes
}

export function textField(head: Plain, name: string): string | undefined {
  const value = head[name] ?? undefined
  if (value === undefined || typeof value === 'string') return value
  throw badField(name, 'text')
}

export function numberField(head: Plain, name: string): number | undefined {
  const value = head[name] ?? undefined
  if (value === undefined || typeof value === 'number') return value
  throw badField(name, 'a number')
}

/** The options of any request; the peer itself checks their ranges. */
export function optionsOf(
  head: Plain,
  signal: AbortSignal
): DeleteOptions & { readonly r?: number } {
  const r = numberField(head, 'r')
  const w = numberField(head, 'w')
  const timeoutMs = numberField(head, 'timeoutMs')
  const requestId = textField(head, 'requestId')
  return {
    signal,
    ...(r === undefined ? {} : { r }),
    ...(w === undefined ? {} : { w }),
    ...(timeoutMs === undefined ? {} : { timeoutMs }),
    ...(requestId === undefined ? {} : { requestId }),
    ...(head['sloppy'] === false ? { sloppy: false } : {}),
    ...(head['force'] === true ? { force: true } : {})
  }
}

/** A `get`'s result as a frame: the siblings' values follow the head, in order. */
export function encodeGetResult(result: GetResult): Uint8Array {
  const [siblings, values] = encodeSiblings(result.siblings)
  const head = {
    siblings,
    context: toBase64Url(result.context),
    from: result.from,
    replied: result.replied,
    r: result.r,
    n: result.n
  }
  return encodeFrame(head, ...values)
}

export function decodeGetResult(frame: Uint8Array): GetResult {
  const { head, bytes } = decodeFrame(frame)
  const siblings = decodeSiblings(head, bytes)
  const values = siblings.flatMap(sibling => (sibling.value === undefined ? [] : [sibling.value]))
  const { from, replied, r, n } = head as unknown as GetResult
  return {
    values,
    texts: values.map(decodeUtf8),
    siblings,
    context: contextOf(head),
    from,
    replied,
    r,
    n
  }
}

/**
 * Splits siblings into their metadata, for a frame's head, and their values, which follow the head.
 * The metadata's `bytes` is the length of the value, or `null` for a delete.
 */
export function encodeSiblings(
  siblings: readonly SiblingInfo[]
): readonly [plain: readonly PlainSibling[], values: readonly Uint8Array[]] {
  return [
    siblings.map(plainSibling),
    siblings.flatMap(sibling => (sibling.value === undefined ? [] : [sibling.value]))
  ]
}

function plainSibling({
  value,
  writer,
  writerReplica,
  wallTimeMs,
  hybridTime,
  expiresAt,
  requestId,
  dot
}: SiblingInfo): PlainSibling {
  return {
    bytes: value?.length ?? null,
    writer,
    writerReplica,
    wallTimeMs,
    hybridTime,
    expiresAt,
    requestId,
    dot
  }
}

/** The field `siblings` of `head`, with their values from `bytes`. */
export function decodeSiblings(head: Plain, bytes: Uint8Array): readonly SiblingInfo[] {
  let offset = 0
  return (head['siblings'] as readonly PlainSibling[]).map(
    ({ bytes: length, ...rest }): SiblingInfo => {
      const value = length === null ? undefined : bytes.subarray(offset, (offset += length))
      return {
        ...rest,
        writer: rest.writer ?? undefined,
        expiresAt: rest.expiresAt ?? undefined,
        value,
        text: value === undefined ? undefined : decodeUtf8(value)
      }
    }
  )
}

type PlainSibling = Omit<SiblingInfo, 'value' | 'text'> & { readonly bytes: number | null }

/** A result with a context, e.g. of `put`. */
export function plainResult(result: { readonly context: Uint8Array }): Plain {
  return { ...result, context: toBase64Url(result.context) }
}

export function parseResult<Result extends { readonly context: Uint8Array } = PutResult>(
  plain: Plain
): Result {
  return { ...plain, context: contextOf(plain) } as unknown as Result
}

/** Converts a result that has a `key`, which becomes base64url. */
export function plainKeyed(info: KeyInfo | KeyPlacement): Plain {
  return { ...info, key: toBase64Url(info.key) }
}

export function parseKeyed<Info extends KeyInfo | KeyPlacement>(plain: Plain): Info {
  const key = bytesField(plain, 'key') ?? new Uint8Array()
  return { ...plain, key } as unknown as Info
}

function contextOf(plain: Plain): Uint8Array {
  return bytesField(plain, 'context') ?? new Uint8Array()
}

function badField(name: string, kind: string): StoreError {
  return new StoreError(
    'ERR_WIRE_MALFORMED',
    `Field '${name}' on the control socket must be ${kind}.`
  )
}
