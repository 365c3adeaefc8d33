/**
 * Estimates where in the key space the bytes of deleted rows lie, for `garbage-compactor.ts`. The
 * class adds up the bytes that are freed when a row is deleted or overwritten. At every `stepBytes`
 * of them, it takes that row's key as a sample. The samples in a key range then estimate its
 * garbage, in bounded memory.
 */
import { compareBytes } from '../../dynamo/core/bytes/bytes.ts'

const samplesMax = 8192
const stepBytesMin = 32 * 1024

export interface Sample {
  readonly key: Uint8Array
  /** The number of freed bytes that this sample stands for. */
  readonly bytes: number
}

export class GarbageSamples {
  /** The number of freed bytes between two samples. It doubles when there are too many samples. */
  stepBytes: number = stepBytesMin
  #samples: Sample[] = []
  #unsampledBytes = 0

  add(key: Uint8Array, freedBytes: number): void {
    this.#unsampledBytes += freedBytes
    if (this.#unsampledBytes < this.stepBytes) return
    const bytes = this.#unsampledBytes - (this.#unsampledBytes % this.stepBytes)
    this.#unsampledBytes -= bytes
    this.#samples.push({ key: new Uint8Array(key), bytes })
    if (this.#samples.length > samplesMax) this.#thinOut()
  }

  /** Removes all samples, and returns them in the order of their keys. */
  take(): readonly Sample[] {
    return this.#samples.splice(0).sort((a, b) => compareBytes(a.key, b.key))
  }

  /** Puts back those samples from `take` whose garbage is still there. */
  putBack(samples: readonly Sample[]): void {
    this.#samples = this.#samples.concat(samples)
    if (this.#samples.length > samplesMax) this.#thinOut()
    else if (this.#samples.length < samplesMax / 4)
      this.stepBytes = Math.max(this.stepBytes / 2, stepBytesMin)
  }

  #thinOut(): void {
    this.stepBytes *= 2
    for (const { key, bytes } of this.take()) this.add(key, bytes)
  }
}
