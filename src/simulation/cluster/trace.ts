/**
 * Records what happens in one simulation, as lines of text for a person to read. Only the latest
 * lines are kept. The trace's *fingerprint* is a hash of all lines, so two simulations can still be
 * compared in full. The functions below the class put messages, events and records into words.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import type { Dot } from '../../dynamo/core/versions/dot.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import type { StoredRecord } from '../../dynamo/core/versions/record.ts'
import type { ProtocolEvent } from '../../dynamo/protocol/machine/effect.ts'
import type { Message } from '../../dynamo/protocol/wire/messages.ts'

/** Lines that are kept; the oldest go first. */
const linesMax = 20_000

export class Trace {
  readonly #lines: string[] = []
  #dropped = 0
  // The 32-bit FNV-1a hash of all lines so far.
  #state = 0x811c9dc5
  #count = 0
  /** Set this to false to record nothing, which makes a simulation faster. */
  isOn = true

  /** Adds a line. */
  add(nowMs: number, who: string, what: string): void {
    if (!this.isOn) return
    const line = `${nowMs.toFixed(3).padStart(12)} ${who.padEnd(5)} ${what}`
    this.#count += 1
    for (let index = 0; index < line.length; index++)
      this.#state = Math.imul(this.#state ^ line.charCodeAt(index), 0x01000193)
    this.#lines.push(line)
    if (this.#lines.length < linesMax * 2) return
    this.#dropped += this.#lines.splice(0, linesMax).length
  }

  get lines(): readonly string[] {
    return this.#dropped === 0
      ? this.#lines
      : [`(${this.#dropped} earlier lines are not kept)`, ...this.#lines]
  }

  /** Equal for equal traces, dropped lines included. */
  get fingerprint(): string {
    return toHex(sha256(encodeUtf8(`${this.#count}:${this.#state >>> 0}`)).subarray(0, 8))
  }
}

/** A message in one line. */
export function describeMessage(message: Message): string {
  const others = 'more' in message && Array.isArray(message.more) ? message.more.length : 0
  return describeFirst(message) + (others > 0 ? ` and ${others} more` : '')
}

/** Of a page of writes, this describes the first. */
function describeFirst(message: Message): string {
  switch (message.type) {
    case 'forward-put':
      return (
        `forward-put #${message.id} ${keyText(message.key)} w=${message.w} request ` +
        shortRequest(message.request)
      )
    case 'put-result': {
      const dot = message.dot === undefined ? '' : ` ${shortDot(message.dot)}`
      return `put-result #${message.id} ${message.status}${dot}`
    }
    case 'replicate': {
      const record = describeRecord(message.record)
      const hints = message.hintFor.length === 0 ? '' : ` for ${message.hintFor.join()}`
      return `replicate #${message.id} ${keyText(message.key)} ${record}${hints}`
    }
    case 'replicated':
    case 'fetched': {
      const record = 'record' in message ? message.record : undefined
      const shown = record === undefined ? '' : ` ${describeRecord(record)}`
      return `${message.type} #${message.id} ${message.status}${shown}`
    }
    case 'fetch':
      return `fetch #${message.id} ${keyText(message.key)}`
    case 'handoff':
      return (
        `handoff #${message.id} ` +
        message.entries
          .map(({ key, record }) => `${keyText(key)} ${describeRecord(record)}`)
          .join('; ')
      )
    case 'handed-off':
      return `handed-off #${message.id} ${message.stored.join()}`
    default:
      return message.type
  }
}

/** An event in one line, or `undefined` when it says nothing that the messages do not say. */
export function describeEvent(event: ProtocolEvent): string | undefined {
  switch (event.type) {
    case 'key-changed':
      return `${keyText(event.key)} is now ${describeRecord(event.record)}`
    case 'key-dropped':
      return `${keyText(event.key)} is dropped`
    case 'key-discarded':
      return `${keyText(event.key)} is discarded: ${describeRecord(event.record)}`
    case 'key-kept':
      return `${keyText(event.key)} is kept, though it may have been deleted meanwhile`
    case 'tombstone-reaped':
      return `${keyText(event.key)} is reaped: ${describeRecord(event.record)}`
    case 'hint-stored':
    case 'hint-delivered':
      return `${event.type} ${keyText(event.key)} for ${event.target}`
    case 'reachability':
      return `${event.peer} is ${event.reachable ? 'reachable' : 'suspect'}`
    case 'storage-failed':
      return `storage failed: ${event.code}`
    case 'misconduct':
      return `reports ${event.report.kind} via ${event.report.via}: ${event.report.evidence}`
    case 'row-damaged':
      return `finds ${keyText(event.storageKey)} damaged`
    case 'ring-changed':
    case 'rolled-back':
    case 'left':
      return event.type
    case 'counted':
      return event.name.startsWith('absence.') ? event.name : undefined
    default:
      return undefined
  }
}

function describeValue(value: { readonly length: number } | undefined): string {
  if (value === undefined) return 'deleted'
  return value instanceof Uint8Array ? keyText(value) : `${value.length} bytes`
}

/**
 * Shows a record as `{dot=value ...} knowing ...`: first its siblings, and then its context. The
 * context is shown as the entries of its version vector, followed by its loose dots, each with a
 * `+`. A dot is *loose* if the context lacks an earlier write of the same actor, so that the vector
 * cannot express it.
 */
export function describeRecord(record: StoredRecord): string {
  const siblings = record.siblings.map(
    ({ dot, value }) => `${shortDot(dot)}=${describeValue(value)}`
  )
  const vector = [...record.context.vector].map(([actor, { counter }]) =>
    shortDot({ actor, counter })
  )
  return (
    `{${siblings.join(' ')}} knowing ` +
    [...vector, ...record.context.loose.map(dot => `+${shortDot(dot)}`)].join(' ')
  )
}

/**
 * Shortens a dot to `replica.epoch:counter`, with the first four digits of the replica's id. The
 * replica's id and the epoch are the two parts of the dot's actor.
 */
export function shortDot({ actor, counter }: Dot): string {
  return `${actor.slice(0, 4)}.${Number.parseInt(actor.slice(16), 16)}:${counter}`
}

export function shortRequest(request: string): string {
  return `${request.slice(0, 4)}..${request.slice(-4)}`
}

/** A key as simulated clients write it (`client-keys.ts`), or the first bytes of a value. */
export function keyText(bytes: Uint8Array): string {
  const parts = partsOf(bytes)
  if (parts !== undefined) return parts.map(keyText).join('/')
  let text = ''
  for (const byte of bytes.subarray(0, 40))
    text +=
      byte >= 0x20 && byte < 0x7f
        ? String.fromCharCode(byte)
        : `\\x${byte.toString(16).padStart(2, '0')}`
  return text
}
