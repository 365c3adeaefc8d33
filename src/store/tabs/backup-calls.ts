/** Backups between a tab and the leader, a chunk at a time. A stream cannot be rewound, so one that has begun fails at a takeover. */
import { StoreError, type WriteOutcome } from '../../core/errors.ts'
import type { BackupSource, ImportOptions, ImportResult } from '../api/device.ts'
import { chunksOf } from '../device/backup-source.ts'
import type { OpenCalls } from './open-calls.ts'
import { pulled } from './pulled.ts'

export function exportThrough(calls: OpenCalls): AsyncIterable<Uint8Array<ArrayBuffer>> {
  return pulled<Uint8Array<ArrayBuffer>>(undefined, (push, signal) =>
    calls.run('export', [], { signal, attempt: oneAttempt(push, 'none') })
  )
}

export async function importThrough(calls: OpenCalls, backup: BackupSource, { stale, signal }: ImportOptions): Promise<ImportResult> {
  const chunks = chunksOf(backup)
  const next = async (): Promise<Uint8Array | undefined> => (await chunks.next()).value ?? undefined
  try {
    return await calls.run('import', [{ stale }], { signal, attempt: oneAttempt(next, 'indeterminate') })
  } finally {
    chunks.return().catch(() => undefined)
  }
}

/** Lets only the first attempt that calls `back` use it. */
function oneAttempt<Question, Answer>(back: (question: Question) => Promise<Answer>, outcome: WriteOutcome): () => typeof back {
  let first: unknown
  return () => {
    const attempt: typeof back = async question => {
      if ((first ??= attempt) === attempt) return back(question)
      throw new StoreError('ERR_ABORTED', 'The tab that ran the peer went away in the middle of the backup. Start again.', { outcome })
    }
    return attempt
  }
}
