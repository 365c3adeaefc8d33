/**
 * Deletes the objects in the bucket that are no longer part of any mailbox, for `catalog.ts`. A
 * *mailbox* is a group's log of encrypted *segments*. Each object holds one segment, and its
 * *label* is the part of its path after the mailbox's id (`objects.ts`).
 *
 * An object becomes garbage in two ways: a change of the mailbox drops its segment from the log, or
 * its write was reported as failed and was stored all the same.
 *
 * The objects that are still to be deleted are remembered only in memory. After a restart, the
 * relay finds them again at the first use of their mailbox: the mailbox's newest object names all
 * segments that still count, so any other object is garbage.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import type { Bucket } from '../../store/support/bucket.ts'
import { pathOf } from './objects.ts'

const doubtfulMailboxesMax = 1024
const doubtsOfMailboxMax = 16
const backlogMax = 1024

export class Garbage {
  readonly #bucket: Bucket
  /**
   * For each mailbox, the labels of writes that have failed and may have been stored all the same.
   */
  readonly #inDoubt = new RecentMap<string, readonly string[]>(doubtfulMailboxesMax)
  /** The paths whose delete has failed. */
  readonly #backlog = new Set<string>()

  constructor(bucket: Bucket) {
    this.#bucket = bucket
  }

  /** True if so many deletes have failed that appends must wait for a successful `retry`. */
  get isPilingUp(): boolean {
    return this.#backlog.size > backlogMax
  }

  /**
   * Remembers a failed write, whose object may have been stored all the same. It must not be
   * deleted yet. Say that Ada's append times out but is stored, and another relay process takes
   * over the bucket. That process treats her object as the mailbox's newest state, and a late
   * delete would take that state away. So the object is deleted only after the next change of the
   * mailbox has superseded it.
   */
  addInDoubt(id: string, label: string): void {
    this.#inDoubt.set(id, [...(this.#inDoubt.get(id) ?? []), label].slice(-doubtsOfMailboxMax))
  }

  /**
   * Deletes what a change of the mailbox has replaced. The change is committed already, so this
   * method never rejects, and a failed delete is retried later.
   */
  async collect(id: string, labels: readonly string[]): Promise<void> {
    const paths = [...labels, ...(this.#inDoubt.take(id) ?? [])].map(label => pathOf(id, label))
    try {
      if (paths.length > 0) await this.#bucket.delete(paths)
    } catch {
      for (const path of paths) this.#backlog.add(path)
    }
  }

  async retry(): Promise<void> {
    const paths = [...this.#backlog]
    if (paths.length > 0) await this.#bucket.delete(paths)
    for (const path of paths) this.#backlog.delete(path)
  }
}
