/**
 * Builds the HTTP answers of the routes for *albums*, which hold the groups' files. These answers
 * differ from a mailbox's by a header of their own, and by further reasons for a refusal.
 */
import { albumStatuses, filesHeader, filesVersion } from '../../../relay-formats/album.ts'
import { markHeader } from '../../../relay-formats/mailbox-http.ts'
import { albumRefusal } from '../../albums/refusal.ts'
import { jsonAnswer, refusalStatuses, type Answer } from '../../transport/answers.ts'

const statuses = { ...refusalStatuses, ...albumStatuses } as const

export type FileRefusal = keyof typeof statuses

export const fileRefusals = Object.keys(statuses) as readonly FileRefusal[]

/**
 * Adds `filesHeader`, which tells a device that the answer is the relay's own, and not a proxy's
 * error page.
 */
export const withFilesHeader = (answer: Answer): Answer => ({
  ...answer,
  headers: {
    [filesHeader]: String(filesVersion),
    'access-control-expose-headers': `${filesHeader}, ${markHeader}, date`
  }
})

export const refusalAnswer = (reason: FileRefusal, message: string): Answer =>
  withFilesHeader(jsonAnswer(statuses[reason], { reason, message }))

/** The answer of a relay that stores no files. */
export const offAnswer = (): Answer => refusalAnswer('off', albumRefusal('off').message)
