/** Uploads the unsent files, oldest first and one at a time, in one tab at a time. */
import { StoreError, type ErrorCode } from '../../core/errors.ts'
import { backoffMs, pause, realSurroundings } from '../../support/surroundings.ts'
import { until } from '../parts/work.ts'
import { diskError, type Device, type News, type Row } from './device.ts'
import type { Remote } from './remote.ts'
import { backoff, type Review } from './review.ts'
import type { FilesOptions } from './types.ts'

/** Trying again does not mend these. A login that has expired is not among them. */
const REFUSALS: readonly ErrorCode[] = [
  'ERR_FORBIDDEN',
  'ERR_VALUE_TOO_LARGE',
  'ERR_VALUE_MALFORMED',
  'ERR_QUOTA',
  'ERR_IO'
]
/** Files still arrive while the cluster is down. */
const writesWaitMs = 30_000
const attemptsInARow = 3

export interface Sending {
  readonly device: Device
  readonly remote: Remote
  readonly review: Review
  readonly peer: FilesOptions['peer']
  readonly closed: AbortSignal
  readonly announce: (news: News) => void
  readonly trimCache: () => Promise<void>
}

export class Sender {
  readonly ended: Promise<void>
  readonly #parts: Sending
  #woken = new AbortController()
  #failures = 0
  #upload: { readonly path: string; readonly discarded: AbortController } | undefined

  constructor(parts: Sending) {
    this.#parts = parts
    parts.closed.addEventListener('abort', () => this.wake())
    this.ended = this.#run()
  }

  wake(): void {
    this.#woken.abort()
    const upload = this.#upload
    if (upload === undefined) return
    this.#parts.device
      .read(upload.path)
      .then(found => found ?? upload.discarded.abort())
      .catch(() => {})
  }

  async #run(): Promise<void> {
    const { device, closed, announce } = this.#parts
    while (!closed.aborted) {
      const { signal } = (this.#woken = new AbortController())
      try {
        await device.alone(() => this.#sendAll(), closed)
        if (!signal.aborted) await new Promise(resolve => signal.addEventListener('abort', resolve))
      } catch (error) {
        const { code, message } = diskError(error)
        announce({ kind: 'failed', reason: { code, message } })
        await pauseAfter(++this.#failures, signal)
      }
    }
  }

  async #sendAll(): Promise<void> {
    const { device, review, announce, trimCache } = this.#parts
    const waiting = unsentOf(await device.rows()).filter(row => row.refusal === undefined)
    // A proxy may cut off every upload of one large file, which must not hold up the others.
    const first = Math.floor(this.#failures / attemptsInARow) % Math.max(waiting.length, 1)
    for (const { path } of [...waiting.slice(first), ...waiting.slice(0, first)]) {
      const result = await this.#send(path).then(
        async (): Promise<Partial<Row>> => ({ isSent: true, sentAt: await review.findLost() }),
        (error: unknown): Partial<Row> => {
          const { code, message } = diskError(error)
          if (!REFUSALS.includes(code)) throw error
          return { refusal: { code, message } }
        }
      )
      this.#failures = 0
      await device.change(path, row => ({ ...row, ...result }))
      await trimCache()
      announce({ kind: 'changed' })
    }
  }

  async #send(path: string): Promise<void> {
    const { device, remote, closed, announce } = this.#parts
    const discarded = new AbortController()
    const ended = AbortSignal.any([closed, discarded.signal])
    this.#upload = { path, discarded }
    try {
      const found = await device.read(path)
      if (found === undefined) return
      const permit = await remote.ask(found.row, ended)
      if (permit.isStored) return
      await mustBeReadable(found.row, found.blob)
      await this.#afterWrites(ended)
      await remote.upload(found.row, found.blob, permit, ended, sentBytes =>
        announce({ kind: 'progress', path, sentBytes })
      )
    } catch (error) {
      if (!discarded.signal.aborted) throw error
    } finally {
      this.#upload = undefined
    }
  }

  /** On a thin link, one photo would hold up all edits. */
  async #afterWrites(ended: AbortSignal): Promise<void> {
    const { peer } = this.#parts
    if (peer === undefined) return
    const over = new AbortController()
    const signal = AbortSignal.any([over.signal, ended])
    await Promise.race([
      until(peer.sync(), state => state === 'on the server' || state === 'refused', signal),
      pause(realSurroundings, writesWaitMs, signal)
    ])
    over.abort()
  }
}

/**
 * A cleaning program can delete the file that holds a blob. Its upload would then look like a
 * broken network, for good.
 */
async function mustBeReadable({ bytes }: Row, blob: Blob): Promise<void> {
  const last = await blob
    .slice(-1)
    .arrayBuffer()
    .catch(() => undefined)
  if (last === undefined || blob.size !== bytes)
    throw new StoreError('ERR_IO', 'The bytes are no longer on this device. Add the file again.')
}

export function unsentOf(rows: readonly Row[]): Row[] {
  return rows.filter(row => !row.isSent).sort((a, b) => a.usedAt - b.usedAt)
}

/** Waits after the failure with this number, from 1. */
export function pauseAfter(failures: number, signal: AbortSignal): Promise<void> {
  return pause(realSurroundings, backoffMs(realSurroundings, failures, backoff), signal)
}
