/**
 * Neither "refused" nor "sent" is final for a file. A new login may bring the grant that it lacked,
 * and a storage that was restored from a backup may have lost it. So the device asks again.
 *
 * A restore loses the files that came last. It is enough to go back from the newest file to the
 * first one that is there, if that is also done after each upload.
 */
import { backoffMs, pause, realSurroundings } from '../../support/surroundings.ts'
import { diskError, type Device, type Row } from './device.ts'
import type { Remote } from './remote.ts'

/** A file that was sent earlier is not sent again, because it may have been deleted on purpose. */
const recentMs = 30 * 86_400_000
/** After so many failures, the review waits for its next cause. */
const attemptsMax = 8
const askedAtOnce = 6

export const backoff = { firstMs: 400, longestMs: 15_000 } as const

export interface Reviewing {
  readonly device: Device
  readonly remote: Remote
  readonly closed: AbortSignal
  /** A file is to be sent again. */
  readonly changed: () => Promise<void>
}

type Finding = 'stored' | 'missing' | 'no grant' | 'unknown'

export class Review {
  readonly #parts: Reviewing
  #attemptsLeft = 0
  #woken: AbortController | undefined

  constructor(parts: Reviewing) {
    this.#parts = parts
    parts.closed.addEventListener('abort', () => this.#woken?.abort())
  }

  /** The files have opened, or the device has a new connection or a new ticket. */
  readonly soon = (): void => {
    this.#attemptsLeft = attemptsMax
    if (this.#woken === undefined) void this.#run()
    else this.#woken.abort()
  }

  /** Resolves to false if the handler could not be asked. */
  once(): Promise<boolean> {
    return Promise.all([this.#findGranted(), this.findLost()]).then(
      () => true,
      () => false
    )
  }

  /** Resolves to a `sentAt` that sorts behind those of all files so far. */
  async findLost(): Promise<number> {
    const recent = await this.#recent()
    const withoutGrant = new Set<string>()
    for (const row of recent) if ((await this.#check(row, withoutGrant)) === 'stored') break
    return Math.max(Date.now(), (recent[0]?.sentAt ?? 0) + 1)
  }

  /** For a sign-out, which must not rely on the order in which a backup has copied the files. */
  async findAllLost(): Promise<void> {
    // The askers share one iterator.
    const rows = (await this.#recent()).values()
    const withoutGrant = new Set<string>()
    const ask = async (): Promise<void> => {
      for (const row of rows) await this.#check(row, withoutGrant)
    }
    await Promise.all(Array.from({ length: askedAtOnce }, ask))
  }

  async #run(): Promise<void> {
    for (let failures = 1; this.#attemptsLeft > 0 && !this.#parts.closed.aborted; failures++) {
      const { signal } = (this.#woken = new AbortController())
      this.#attemptsLeft -= 1
      if ((await this.once()) && !signal.aborted) break
      await pause(realSurroundings, backoffMs(realSurroundings, failures, backoff), signal)
    }
    this.#woken = undefined
  }

  /** The files that this device has sent lately and still has, newest first. */
  async #recent(): Promise<readonly Row[]> {
    const sinceMs = Date.now() - recentMs
    return (await this.#parts.device.rows())
      .filter(({ isSent, sentAt = -Infinity }) => isSent && sentAt > sinceMs)
      .sort((a, b) => (b.sentAt ?? 0) - (a.sentAt ?? 0))
  }

  async #check(sent: Row, withoutGrant: Set<string>): Promise<Finding> {
    const finding = await this.#ask(sent, withoutGrant)
    if (finding === 'missing')
      await this.#change(sent, row =>
        row.sentAt === sent.sentAt ? { ...row, isSent: false, usedAt: row.sentAt ?? 0 } : row
      )
    return finding
  }

  /** A refusal stays listed while the handler is asked, so that it does not flicker. */
  async #findGranted(): Promise<void> {
    const withoutGrant = new Set<string>()
    for (const refused of await this.#parts.device.rows()) {
      if (refused.refusal?.code !== 'ERR_FORBIDDEN') continue
      if ((await this.#ask(refused, withoutGrant)) !== 'no grant')
        await this.#change(refused, row => ({ ...row, refusal: undefined }))
    }
  }

  /** A grant covers a group, so one refusal answers for all files of that group. */
  async #ask(row: Row, withoutGrant: Set<string>): Promise<Finding> {
    const group = row.path.slice(0, row.path.lastIndexOf('/'))
    if (withoutGrant.has(group)) return 'no grant'
    try {
      const { isStored } = await this.#parts.remote.ask(row, this.#parts.closed)
      return isStored ? 'stored' : 'missing'
    } catch (error) {
      const { code } = diskError(error)
      // The handler looks at the user's room only for a file that it lacks.
      if (code === 'ERR_QUOTA') return 'missing'
      if (code === 'ERR_VALUE_TOO_LARGE') return 'unknown'
      if (code !== 'ERR_FORBIDDEN') throw error
      withoutGrant.add(group)
      return 'no grant'
    }
  }

  async #change({ path }: Row, change: (row: Row) => Row): Promise<void> {
    await this.#parts.device.change(path, change)
    await this.#parts.changed()
  }
}
