/**
 * Tracks the appends to a mailbox whose HTTP bodies are still arriving. A member who sends a large
 * one must tell a slow upload from a stalled one. So it asks, in a second request, how many of the
 * bytes the relay has got. A `Transfer` is any HTTP request with its answer, so both the upload and
 * the question are transfers.
 */
import type { Transfer } from '../../transport/transfer.ts'

export class UploadProgress {
  readonly #transfers = new Map<string, Transfer>()

  async track<Result>(mailbox: string, upload: Transfer, work: Promise<Result>): Promise<Result> {
    const key = keyOf(mailbox, upload)
    if (key === undefined) return work
    this.#transfers.set(key, upload)
    try {
      return await work
    } finally {
      // A browser may have repeated the upload on another connection. The map then has the repeated
      // upload under this key, and must keep it.
      if (this.#transfers.get(key) === upload) this.#transfers.delete(key)
    }
  }

  /** Returns 0 for an upload that has not begun at this relay, or that has ended. */
  receivedBytes(mailbox: string, question: Transfer): number {
    return this.#transfers.get(keyOf(mailbox, question) ?? '')?.receivedBytes ?? 0
  }
}

/** The member names its upload at random, in `?upload=`. */
function keyOf(mailbox: string, { url }: Transfer): string | undefined {
  const name = /[?&]upload=([\da-f]{16})(?:&|$)/.exec(url)?.[1]
  return name && mailbox + name
}
