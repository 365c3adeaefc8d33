/** The refusals of an album. An app shows their messages to its user. */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { AlbumRefusal } from '../../relay-formats/album.ts'

const messages = {
  off: 'This relay does not store files. Its operator can turn them on.',
  missing: 'The relay does not have this file. A member who has it will put it back.',
  version: 'Another member has just said which files the group needs. Try again.',
  'no-mailbox': "The relay takes a group's files only after its first edit. Try later.",
  hash: 'The file was damaged on its way to the relay. Send it again.',
  malformed: 'The relay got a request that breaks the format of files. Update the relay.',
  proof: 'Only a member with the full link of the group can add or delete files.',
  storage: 'The relay cannot use the storage of its files. Try later, or tell its operator.'
} as const

export function albumRefusal(reason: keyof typeof messages, cause?: unknown): StoreError {
  return new StoreError('ERR_MAILBOX', messages[reason], { cause, details: { reason } })
}

/** The remaining reasons, which each name a quota. They have no fixed message. */
type FileQuota = Exclude<AlbumRefusal, keyof typeof messages>

/** The quota that a file would exceed, and the message that tells the user so. */
export interface Shortage {
  readonly reason: FileQuota
  readonly message: string
}

export function quotaRefusal({ reason, message }: Shortage, cause?: unknown): StoreError {
  return new StoreError('ERR_MAILBOX', message, { cause, details: { reason } })
}
