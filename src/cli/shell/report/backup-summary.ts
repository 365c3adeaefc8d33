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

/** Reads a backup to its end, and shows the progress. */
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
 * Says how far a backup has been read. A backup has no estimate of its copies if its peer had not
 * finished its first sync.
 */
export function copiesText(done: number, { copies }: Pick<BackupHead, 'copies'>): string {
  return copies === unknownCopies ? `${done} copies` : `${done} of about ${copies} copies`
}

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
