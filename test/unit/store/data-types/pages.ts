/** Pages that edit the bytes of one entry by the real formats, without a cluster. */
import type { Prng } from '../../../../src/core/prng.ts'
import type { SiblingInfo } from '../../../../src/store/api/requests.ts'
import { Actors } from '../../../../src/store/collections/data-types/actors.ts'
import type { Format } from '../../../../src/store/collections/formats.ts'

export const dayMs = 86_400_000

/** Siblings that owners have. */
export function siblingsOf(...values: readonly (Uint8Array | undefined)[]): SiblingInfo[] {
  return values.flatMap((value, index) => (value === undefined ? [] : [{ value, dot: 'ab', requestId: `${index}` } as SiblingInfo]))
}

/** The chance and the clock of one history. The clock moves on with every edit. */
export class World {
  readonly random: Prng
  wallMs = 1_800_000_000_000

  constructor(random: Prng) {
    this.random = random
  }

  pick<Each>(all: readonly Each[]): Each {
    return all[this.random.below(all.length)] as Each
  }

  /** Each call is a new start of the device. */
  open(device: string): Page {
    const actors = new Actors({ peerId: device }, { bytes: length => Uint8Array.from({ length }, () => this.random.below(256)) })
    const write =
      (isPut: boolean): Page['put'] =>
      (format, siblings, value) =>
        format.write(siblings, value, actors.writer('key', (this.wallMs += 1000), isPut))
    return {
      put: write(true),
      update: (format, siblings, change) => write(false)(format, siblings, change(shown(format, siblings)))
    }
  }
}

export interface Page {
  put<Value>(format: Format<Value>, siblings: readonly SiblingInfo[], value: Value): Uint8Array
  update<Value>(format: Format<Value>, siblings: readonly SiblingInfo[], change: (value: Value) => Value): Uint8Array
}

export function shown<Value>(format: Pick<Format<Value>, 'read'>, siblings: readonly SiblingInfo[]): Value {
  const { value, error } = format.read(siblings)
  if (error !== undefined) throw error
  return value as Value
}

export function seeds(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index + 1)
}
