/**
 * The stored usage of each quota account, such as a team (`accounts.ts`). Only servers write it.
 *
 * An account's usage is the result of its last full scan, the *count*, plus the bytes that each
 * server has added since. Each of these numbers is a *cell* of the account's row. The name of a
 * server's cell has the version of the count that it adds to. So a new count, which includes the
 * earlier additions, makes their cells obsolete.
 */
import { reservedKeys } from '../keys/reserved-keys.ts'
import type { Codec, CodecCollection } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { json } from '../../store/peer/collections/json-codec.ts'
import { teamListName, userListName } from '../members/stored.ts'

/** A cell whose `bytes` is `null` counts as absent, but its version still beats older values. */
export type Cell = readonly [version: number, bytes: number | null]

/**
 * The usage of one account, as named cells. Of two values of a cell, the higher version wins, so
 * several servers can write one row without a lock.
 *
 * - `count`: the bytes of the account's entries, as last counted
 * - `+VERSION/SERVER`: what a server has added since the count of that version
 * - `/USER`: the bytes of one user's files. USER is her name as it stands at the start of a file's
 *   path
 * - `history`: the history records, as last counted. They are no part of `count`
 * - `bound`: the quota of `setSpace`
 */
export type Row = Readonly<Record<string, Cell>>

export const ledgerListName = reservedKeys.quotaLedger
export const summaryId = 'space'

export const versionOf = (cell: Cell | undefined): number | undefined => cell?.[0]
export const bytesIn = (cell: Cell | undefined): number | undefined => cell?.[1] ?? undefined

const filesPrefix = '/'
export const filesCellOf = (user: string): string => filesPrefix + user
export const isFilesCell = (name: string): boolean => name.startsWith(filesPrefix)
export const usersWithFiles = (row: Row): readonly string[] =>
  cellsOf(row, filesPrefix).map(([name]) => name.slice(filesPrefix.length))

export function merged(rows: readonly Row[]): Row {
  const cells = new Map<string, Cell>()
  for (const [name, cell] of rows.flatMap(row => Object.entries(row))) {
    const version = cell[0]
    if (version > (versionOf(cells.get(name)) ?? -1)) cells.set(name, cell)
  }
  return Object.fromEntries(cells)
}

/** How the names of the cells begin that hold the servers' additions since the last count. */
export const addedPrefix = (row: Row): string => `+${versionOf(row['count']) ?? 0}/`

export const cellsOf = (row: Row, prefix: string): readonly (readonly [string, Cell])[] =>
  Object.entries(row).filter(([name]) => name.startsWith(prefix))

const sumOf = (row: Row, prefix: string): number =>
  cellsOf(row, prefix).reduce((sum, [, cell]) => sum + (bytesIn(cell) ?? 0), 0)

export const entryBytesOf = (row: Row): number => sumOf(row, 'count') + sumOf(row, addedPrefix(row))
export const fileBytesOf = (row: Row): number => sumOf(row, filesPrefix)

const rowsOf = (peer: Peer, name: string): CodecCollection<Row> =>
  peer.collection<Row>(name, {
    codec: json<unknown>() as Codec<Row>,
    merge: merged,
    checkMerge: false
  })

/** The list that has a row for each account, under the account's name. */
export const ledgerOf = (peer: Peer): CodecCollection<Row> => rowsOf(peer, ledgerListName)

/**
 * The list from which pages read an account's usage. It has one row. Unlike in the ledger, that
 * row's `count` has the bytes of entries and files together. Its `bound` is the quota. It is a
 * subscope of the team's list of members, or of the user's list of teams. Pages read those anyway,
 * so their tickets need no further grant.
 */
export const summaryOf = (peer: Peer, kind: 'team' | 'user', id: string): CodecCollection<Row> =>
  rowsOf(peer, kind === 'team' ? teamListName : userListName)
    .in(id)
    .in(summaryId)
