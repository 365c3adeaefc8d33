/**
 * The dependencies that the downloads and the uploads of one mailbox share, and the error by which
 * either reports a lost race with another writer.
 *
 * A *mailbox* is the encrypted log of a group's data at a relay. Its files are *segments*, and its
 * *listing* is their names. A member syncs with it in *rounds*, each a download and an upload
 * (`rounds.ts`).
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { MemberRun } from '../../engine/driver/run.ts'
import type { MailboxCipher } from '../format/cipher.ts'
import type { MailboxKeys } from '../format/keys.ts'
import type { KnownMailbox } from './known-mailbox.ts'
import type { LocalEntries } from './local-entries.ts'
import type { MailboxClient } from './mailbox-client.ts'
import type { PartialSegments } from './partial-segments.ts'

export interface Exchange {
  readonly run: MemberRun
  readonly keys: MailboxKeys
  readonly cipher: MailboxCipher
  /** Makes the requests to the relay. */
  readonly client: MailboxClient
  /** Stores the bytes of unfinished downloads, so that they can be resumed. */
  readonly partial: PartialSegments
  /** Reads this device's replica, and merges into it. */
  readonly local: LocalEntries
  /** What this device has merged of the mailbox so far. */
  readonly known: KnownMailbox
  /** Aborts when the peer stops, or its network is cut. */
  readonly signal: () => AbortSignal
}

/** Ends a round whose listing is outdated. The next round lists the mailbox again. */
export function conflictError(): StoreError {
  return new StoreError('ERR_MAILBOX', 'The mailbox keeps changing. Try again.', {
    details: { isConflict: true }
  })
}

export function isConflict(error: unknown): boolean {
  return error instanceof StoreError && error.details['isConflict'] === true
}
