/**
 * Checks a peer's backup, and summarises it for `dynamesh backup` and `dynamesh restore`. A *copy*
 * is one stored key.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import {
  copiesIn,
  unknownCopies,
  type BackupHead
} from '../../../store/sync/device/backup-format.ts'
import { readBackup } from '../../../store/sync/device/backup-reader.ts'
import { pairs } from '../terminal/table.ts'
import type { Terminal } from '../terminal/terminal.ts'

export interface BackupSummary {
  readonly cluster: string
  readonly takenAt: string
  readonly copies: number
}

/** Reads a backup to its end, and shows the progress after the word `doing`, such as `'saving'`. */
export async function checkBackup(
  chunks: AsyncIterable<Uint8Array>,
  terminal: Terminal,
  doing: string
): Promise<BackupSummary> {
  let summary: BackupSummary = { cluster: '', takenAt: '', copies: 0 }
  try {
    for await (const { head, entries } of readBackup(chunks)) {
      if (terminal.interrupted.aborted)
        throw new StoreError('ERR_ABORTED', 'Interrupted; nothing was changed.')
      summary = {
        cluster: head.cluster,
        takenAt: new Date(head.wallMs).toISOString(),
        copies: summary.copies + copiesIn(entries)
      }
      terminal.redraw(`${doing}: ${copiesText(summary.copies, head)}`)
    }
  } finally {
    terminal.redraw('')
  }
  return summary
}

/**
 * Says how many copies have been read. The head of a backup has an estimate of their total, unless
 * the peer had not finished its first sync when the backup was taken.
 */
export function copiesText(done: number, { copies }: Pick<BackupHead, 'copies'>): string {
  return copies === unknownCopies ? `${done} copies` : `${done} of about ${copies} copies`
}

/** `done` is the word that stands before the file's name, such as `'saved'` or `'restored'`. */
export function summaryText(
  done: string,
  file: string,
  { cluster, takenAt, copies }: BackupSummary
): string {
  return pairs([
    [done, file],
    ['cluster', cluster],
    ['taken', takenAt],
    ['copies', String(copies)]
  ])
}
