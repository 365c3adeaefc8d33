/**
 * Uploads a file in parts to an *album*, which is a group's file store at one relay, so that the
 * upload does not delay edits.
 *
 * Ada sends a photo over a slow link, and ticks an item meanwhile. Her tick cannot overtake the
 * bytes that have left, so it waits for the part that is under way. The size of a part therefore
 * adapts to the link, until a part takes about three round trips.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Album } from '../../relay-formats/album-port.ts'

/** The largest part is hashed and signed within a few milliseconds, also on a phone. */
const partBytes = { least: 8 * 1024, first: 16 * 1024, most: 256 * 1024 } as const
/**
 * A part may take this much longer than three round trips. On a network with very short round
 * trips, the parts would otherwise stay too small to use its bandwidth.
 */
const extraMs = 100

export interface UploadSteps {
  /** Resolves when no edit is waiting for the network. */
  readonly beforePart: (signal: AbortSignal) => Promise<void>
  readonly onProgress: (sentBytes: number) => void
}

/**
 * Each album has one `PacedUpload`, so the next file begins with the part size that suited the
 * network last.
 */
export class PacedUpload {
  readonly #album: Album
  #partBytes: number = partBytes.first

  constructor(album: Album) {
    this.#album = album
  }

  /** Resumes at the relay's offset, and resolves when the relay has stored the whole file. */
  async send(name: string, blob: Blob, steps: UploadSteps, signal: AbortSignal): Promise<void> {
    await steps.beforePart(signal)
    const askedMs = performance.now()
    let state = await this.#album.uploadState(name, signal)
    let roundTripMs = performance.now() - askedMs
    while (!state.isStored) {
      const { offset } = state
      steps.onProgress(offset)
      const part = new Uint8Array(await blob.slice(offset, offset + this.#partBytes).arrayBuffer())
      await steps.beforePart(signal)
      const sentMs = performance.now()
      state = await this.#album.putPart(name, offset, part, signal).catch((error: unknown) => {
        this.#partBytes = partBytes.least
        throw error
      })
      // Another member may send the same file, so any step forward counts.
      if (!state.isStored && state.offset <= offset)
        throw new StoreError('ERR_NETWORK', 'The relay has lost a part of the upload.')
      const tookMs = performance.now() - sentMs
      roundTripMs = Math.min(roundTripMs, tookMs)
      // The file's last part is shorter, so its time says nothing about the size.
      if (part.length === this.#partBytes) this.#resize((3 * roundTripMs + extraMs) / tookMs)
    }
  }

  #resize(factor: number): void {
    const wanted = Math.floor(this.#partBytes * Math.min(factor, 2))
    this.#partBytes = Math.min(Math.max(wanted, partBytes.least), partBytes.most)
  }
}
