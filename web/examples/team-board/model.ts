/** What is stored, where, and who may change it. A board is a team. */
import { number, record, register, text, type ValueOf } from 'dynamesh'
import type { FileReference } from 'dynamesh/files'
import { place } from 'dynamesh/order'
import { defineModel, type TeamOf } from 'dynamesh/teams'
import * as z from 'zod/mini'

export const cluster = 'team-board'
export const columns = ['To do', 'Doing', 'Review', 'Done'] as const
export const labels = ['Bug', 'Design', 'Docs', 'Feature'] as const
export const fileBytesMax = 50_000_000
export const lengthsMax = { title: 200, comment: 2000 }

const card = record({ title: text(), label: text(), assignee: text(), place: place('To do') })
const comment = record({ text: text(), writtenAt: text() })
export const attachment = record({ name: text(), file: register<FileReference | null>(null) })
const myCard = record({ board: text(), card: text(), title: text(), label: text(), column: text() })

const upTo = (max: number) => z.string().check(z.maxLength(max, `Use at most ${max} characters.`))
const cardSchema = z.object({
  title: upTo(lengthsMax.title),
  label: z.enum(['', ...labels], 'There is no such label.'),
  assignee: upTo(100),
  place: z.object({ column: z.enum(columns, 'There is no such column.') })
})

// An owner has only her own comments too, so that nobody can write one in another's name.
const member = {
  board: 'write',
  descriptions: 'write',
  attachments: 'write',
  comments: 'own',
  records: 'read'
} as const

export const model = defineModel({
  collections: {
    // The cards. Their `list` also names the board's files and its room.
    board: { of: card, schema: cardSchema },
    // A document for each card, with the card's id.
    descriptions: { sharedText: true },
    // In these two, each card has a group.
    attachments: { of: attachment, schema: z.object({ name: upTo(1000) }), bytesMax: 10_000 },
    comments: {
      of: comment,
      schema: z.object({ text: upTo(lengthsMax.comment), writtenAt: z.iso.datetime() })
    },
    // The number of each card, which the app server gives out.
    records: { of: number() },
    // The cards that are assigned to a user, which the app server derives.
    mine: { of: myCard }
  },
  roles: { owner: { ...member, members: 'manage' }, member },
  private: { mine: 'read' },
  itemsMax: 20_000
})

export type Board = TeamOf<typeof model>
export type Card = ValueOf<typeof card>

/** A key of `agree`. */
export const lastNumberOf = (board: string) => `last-number:${board}`

export const newId = () => `${Date.now().toString(36)}-${crypto.randomUUID().slice(0, 8)}`
