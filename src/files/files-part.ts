/**
 * Summarises a device's unsent files for its peer: a sync state, the counts of unsent and refused
 * files, and their problems.
 *
 * Files wait in a queue of their own, outside the peer's outbox. That queue is a `DevicePart`: it
 * reports its work to the peer, so that the peer's sync state and its sign-out take unsent files
 * into account as well as unsent writes.
 */
import type { PartWork } from '../store/api/parts.ts'
import type { SyncState } from '../store/api/sync.ts'
import { reasonFor } from '../store/api/part-reports.ts'
import type { FileProblem, Files, Uploads } from './types.ts'

const DONE = { upload: 'uploaded', copy: 'copied', delete: 'deleted' } as const

/**
 * Summarises the unsent files. `before` is the last summary, which is returned again if nothing has
 * changed. `adding` counts the calls of `add`, `copy` and `delete` that are under way.
 *
 * `held` counts the deletes that are stuck. Moving a file is a copy and then a delete of the
 * original. If the copy is refused, the delete cannot be sent either, so it counts as refused too.
 */
export function workOfFiles(
  files: Pick<Files, 'retry' | 'discard'>,
  uploads: Uploads,
  { adding, held }: { readonly adding: number; readonly held: number },
  before: PartWork
): PartWork {
  const problems = uploads.unsent.flatMap(({ kind, path, bytes, refusal }): FileProblem | [] =>
    refusal === undefined
      ? []
      : {
          id: path,
          kind: 'file',
          file: { kind, path, bytes },
          reason: reasonFor(`A file was not ${DONE[kind]}.`, refusal),
          error: refusal,
          retry: () => files.retry({ path }),
          discard: () => files.discard({ path })
        }
  )
  const refused = problems.length + held
  const unsent = uploads.unsent.length - refused + adding
  const state = adding > 0 ? 'saving' : stateOf(uploads, refused)
  // The progress of an upload changes none of this, and must not render a page again.
  const hasSameProblems =
    refused === before.refused &&
    problems.length === before.problems.length &&
    problems.every(
      ({ id, error }, at) =>
        id === before.problems[at]?.id && error.code === before.problems[at].error.code
    )
  if (hasSameProblems && state === before.state && unsent === before.unsent) return before
  return { state, unsent, refused, problems: hasSameProblems ? before.problems : problems }
}

function stateOf({ unsent, error }: Uploads, refused: number): SyncState {
  if (refused > 0) return 'refused'
  if (unsent.length === 0) return 'on the server'
  // `ERR_NOT_FOUND` is no failure of the network. It means that a file is to be copied from a
  // source that another device has yet to upload.
  return error === undefined || error.code === 'ERR_NOT_FOUND'
    ? 'saved here'
    : 'waiting for the network'
}
