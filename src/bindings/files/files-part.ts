/** The unsent files of a device as its peer sees them: a state, two counts, and the problems. */
import type { PartWork } from '../../store/api/parts.ts'
import type { SyncState } from '../../store/api/sync.ts'
import { reasonFor } from '../parts/work.ts'
import type { FileProblem, Files, Uploads } from './types.ts'

/** `adding` counts the calls of `add` that are under way. `before` is the last result. */
export function workOfFiles(
  files: Pick<Files, 'retry' | 'discard'>,
  uploads: Uploads,
  adding: number,
  before: PartWork
): PartWork {
  const problems = uploads.unsent.flatMap(({ path, bytes, refusal }): FileProblem | [] =>
    refusal === undefined
      ? []
      : {
          id: path,
          kind: 'file',
          file: { path, bytes },
          reason: reasonFor('A file was not uploaded.', refusal),
          error: refusal,
          retry: () => files.retry({ path }),
          discard: () => files.discard({ path })
        }
  )
  const refused = problems.length
  const unsent = uploads.unsent.length - refused + adding
  const state = adding > 0 ? 'saving' : stateOf(uploads, refused)
  // The progress of an upload changes none of this, and must not draw a page again.
  const hasSameProblems =
    refused === before.refused &&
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
  return error === undefined ? 'saved here' : 'waiting for the network'
}
