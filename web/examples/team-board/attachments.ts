/** The attachments of a card. An entry has the name and the reference, and the bytes are a file. */
import { record, register, text, type Peer } from 'dynamesh'
import type { FileReference } from 'dynamesh/files'

const attachment = record({ name: text(), file: register<FileReference | null>(null) })

export const attachmentsOf = (peer: Peer, board: string, card: string) =>
  peer.collection('board', { of: attachment }).in(board).in(card).in('attachments')

/** The grant for a board covers this group too. */
export const fileGroupOf = (board: string) => `board:${board}`
export const fileBytesMax = 50_000_000
