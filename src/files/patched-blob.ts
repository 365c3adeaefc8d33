/**
 * Reads small parts of a file, and collects changes that move no byte. So a large video is never in
 * memory. The limits below bound the work, whatever the file's headers claim.
 */

/** The offsets of a part's first byte, and of the first byte after it. */
export type Span = readonly [start: number, end: number]

/** Gives one character for each byte, so an index into the text is an offset into the bytes. */
export const latin1 = (bytes: Uint8Array): string => decoder.decode(bytes)
const decoder = new TextDecoder('latin1')

export const viewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length)

/** Headers often lie side by side, so one read of the file serves many. */
const windowBytes = 32 * 1024
/** This is enough for the fragments of a day of video, or for a PNG of 2 GB. */
const readsMax = 250_000
/** All metadata that is read of one file. A phone writes some hundred kB at most. */
const metadataBytesMax = 64 * 2 ** 20

export class PatchedBlob {
  readonly blob: Blob
  readonly #patches: { readonly start: number; readonly bytes: Blob }[] = []
  #window = { start: 0, bytes: new Uint8Array() }
  #readsLeft = readsMax
  #bytesLeft = metadataBytesMax

  constructor(blob: Blob) {
    this.blob = blob
  }

  /** Reads the original bytes. Past the limits it gives none, as if the file ended there. */
  async read([start, end]: Span): Promise<Uint8Array<ArrayBuffer>> {
    const to = Math.min(end, this.blob.size)
    if (--this.#readsLeft < 0 || to <= start || to - start > this.#bytesLeft)
      return new Uint8Array()
    this.#bytesLeft -= to - start
    let window = this.#window
    if (start < window.start || to > window.start + window.bytes.length) {
      const part = this.blob.slice(start, Math.max(to, start + windowBytes))
      window = this.#window = { start, bytes: new Uint8Array(await part.arrayBuffer()) }
    }
    return window.bytes.slice(start - window.start, to - window.start)
  }

  /** Lets `change` overwrite the bytes of these spans, which it gets as one array. */
  async edit(spans: readonly Span[], change: (bytes: Uint8Array) => void): Promise<void> {
    const parts = []
    for (const [start, end] of spans) {
      const bytes = await this.read([start, end])
      if (bytes.length === 0 || bytes.length !== end - start) return
      parts.push({ start, bytes })
    }
    const all = new Uint8Array(parts.reduce((sum, { bytes }) => sum + bytes.length, 0))
    let at = 0
    for (const { bytes } of parts) {
      all.set(bytes, at)
      at += bytes.length
    }
    change(all)
    at = 0
    for (const { start, bytes } of parts)
      this.patch(start, bytes, all.subarray(at, (at += bytes.length)))
  }

  /** Takes the bytes that differ. Both arrays have the same length, and begin at `start`. */
  patch(start: number, before: Uint8Array, after: Uint8Array<ArrayBuffer>): void {
    const differs = (byte: number, at: number): boolean => byte !== before[at]
    const first = after.findIndex(differs)
    if (first < 0) return
    const bytes = new Blob([after.subarray(first, after.findLastIndex(differs) + 1)])
    this.#patches.push({ start: start + first, bytes })
  }

  /** Returns the original blob if nothing has changed. Of overlapping patches, the first counts. */
  result(): Blob {
    const { blob } = this
    if (this.#patches.length === 0) return blob
    const parts: Blob[] = []
    let copiedTo = 0
    for (const { start, bytes } of this.#patches.toSorted((a, b) => a.start - b.start)) {
      if (start < copiedTo) continue
      parts.push(blob.slice(copiedTo, start), bytes)
      copiedTo = start + bytes.size
    }
    return new Blob([...parts, blob.slice(copiedTo)], { type: blob.type })
  }
}
