/** Pages that edit the bytes of one entry by the real formats, without a cluster. */
import { createHash } from 'node:crypto'
import type { Prng } from '../../../../src/dynamo/core/prng.ts'
import type { SiblingInfo } from '../../../../src/store/api/requests.ts'
import { Actors, type Writer } from '../../../../src/store/crdt/actors.ts'
import type { Format } from '../../../../src/store/peer/collections/formats.ts'

export const dayMs = 86_400_000

/** Siblings that owners have. */
export function siblingsOf(...values: readonly (Uint8Array | undefined)[]): SiblingInfo[] {
  return values.flatMap(value =>
    value === undefined ? [] : [{ value, dot: 'ab', requestId: requestOf(value) } as SiblingInfo]
  )
}

/** The name of the request that has stored these bytes, unless its caller chose another. */
export function requestOf(value: Uint8Array | string): string {
  return createHash('sha256').update(value).digest('hex').slice(0, 24)
}

/** The chance and the clock of one history. The clock moves on with every edit. */
export class World {
  readonly random: Prng
  wallMs = 1_800_000_000_000

  readonly #forgetsNothing: boolean

  constructor(random: Prng, { forgetsNothing = false } = {}) {
    this.#forgetsNothing = forgetsNothing
    this.random = random
  }

  pick<Each>(all: readonly Each[]): Each {
    return all[this.random.below(all.length)] as Each
  }

  /** Each call is a new start of the device. */
  open(device: string): Page {
    const actors = new Actors(
      { peerId: device, hasRefused: false },
      { bytes: length => Uint8Array.from({ length }, () => this.random.below(256)) }
    )
    const write =
      (isPut: boolean): Page['put'] =>
      (format, siblings, value, { request, isInDoubt = false } = {}) => {
        if (request !== undefined && format.contains(siblings, request))
          return format.merge(siblings) as Uint8Array
        const writer = actors.writer('key', (this.wallMs += 1000), isPut, request)
        const bytes = format.write(
          siblings,
          value,
          this.#forgetsNothing ? withLongPasts(writer) : writer
        )
        if (!isInDoubt) writer.noteSuccess()
        return bytes
      }
    return {
      put: write(true),
      update: (format, siblings, change, call) =>
        write(false)(format, siblings, change(shown(format, siblings)), call)
    }
  }
}

/** Stamps each value as if it were a long text, whose stamp remembers 32 runs. */
function withLongPasts(writer: Writer): Writer {
  const { stamp: stampOf } = writer
  if (stampOf === undefined) return writer
  const stamp: Writer['stamp'] = (value, ...entry) => {
    const [actor, counter] = stampOf({ ...value, json: ' '.repeat(1024) }, ...entry)
    return [actor, counter, value.timeMs, value.json]
  }
  return { ...writer, stamp }
}

export interface Call {
  /** The name of the request id that the caller gives. */
  readonly request?: string
  /** True if the call fails, though its write is stored. */
  readonly isInDoubt?: boolean
}

export interface Page {
  put<Value>(
    format: Format<Value>,
    siblings: readonly SiblingInfo[],
    value: Value,
    call?: Call
  ): Uint8Array
  update<Value>(
    format: Format<Value>,
    siblings: readonly SiblingInfo[],
    change: (value: Value) => Value,
    call?: Call
  ): Uint8Array
}

export function shown<Value>(
  format: Pick<Format<Value>, 'read'>,
  siblings: readonly SiblingInfo[]
): Value {
  const { value, error } = format.read(siblings)
  if (error !== undefined) throw error
  return value as Value
}

export function seeds(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index + 1)
}
