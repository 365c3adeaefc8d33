/**
 * Tells which uploads are under way, and which are refused, so that an action fails with an upload
 * that it has waited for (`app/policy/refused-work.ts`). A copy counts as an upload. Its *position*
 * in the queue is the `usedAt` of its unsent row.
 */
import type { RefusedUpload, UploadQueue } from '../store/extension/policy.ts'
import { isDelete, type Row } from './device.ts'
import { problemOf } from './file-queue.ts'
import { groupOf, nameOf } from './reference.ts'

const discardedMax = 1000

const isUpload = (row: Row | undefined): row is Row => row?.isSent === false && !isDelete(row)
const isRefused = (row: Row): boolean => problemOf(row) !== undefined
const refusedUploadOf = ({ usedAt, path }: Row): RefusedUpload => ({
  position: usedAt,
  group: nameOf(groupOf(path)) ?? ''
})

export class UploadOutcomes implements UploadQueue {
  readonly #rows: () => readonly Row[]
  /**
   * The latest refused uploads that were given up. An app may discard Ada's refused receipt at once,
   * while "submit" still waits for her next photo, and no row would then tell that it is missing.
   */
  #discarded: readonly RefusedUpload[] = []

  constructor(rows: () => readonly Row[]) {
    this.#rows = rows
  }

  readonly pendingUploads = (): readonly number[] =>
    this.#rows()
      .filter(row => isUpload(row) && !isRefused(row))
      .map(({ usedAt }) => usedAt)

  readonly refusedUploads = (): readonly RefusedUpload[] => [
    ...this.#rows().filter(isUpload).filter(isRefused).map(refusedUploadOf),
    ...this.#discarded
  ]

  rowChanged(before: Row | undefined, after: Row | undefined): void {
    if (isUpload(before) && isRefused(before) && (after === undefined || isDelete(after)))
      this.#discarded = [...this.#discarded, refusedUploadOf(before)].slice(-discardedMax)
  }
}
