/**
 * Finds the teams that take most space, for `dynamesh top`. It reads the usage that the servers of
 * an app count for their quotas (`app/quota/stored.ts`).
 */
import { entryBytesOf, fileBytesOf, ledgerListName, merged } from '../../../app/quota/stored.ts'
import type { Row } from '../../../app/quota/stored.ts'
import { listOf } from '../../../app/model/ids.ts'
import { aboutId, teamListName } from '../../../app/members/stored.ts'
import { readableValues } from '../../../store/peer/operations/readable-values.ts'
import { keyBytes } from '../../../store/support/key-input.ts'
import { textOf, utf8 } from '../../../store/support/text.ts'
import type { Access } from '../../access/access.ts'
import { valuesOf } from './entry-format.ts'
import { newestRowOf } from './team-rows.ts'

export interface LargeTeam {
  readonly id: string
  readonly name: string
  /** The bytes of entries and files together. */
  readonly bytes: number
  readonly fileBytes: number
}

const prefix = 'team:'

/** Returns the largest teams. An app without the option `space` counts nothing, and so has none. */
export async function largestTeams(
  access: Access,
  limit: number,
  signal: AbortSignal
): Promise<readonly LargeTeam[]> {
  let largest: Omit<LargeTeam, 'name'>[] = []
  // This is a prefix scan: `;` is the character after `:`.
  const range = { from: utf8(prefix), to: utf8('team;'), signal }
  for await (const { items } of access.range(utf8(ledgerListName), range)) {
    const teams = items.map(({ item, siblings }) => {
      // Several servers write a team's usage, so its concurrent values are merged.
      const row = merged(
        readableValues(valuesOf(siblings)).map(({ value }) => Object(value) as Row)
      )
      const id = textOf(item)?.slice(prefix.length) ?? ''
      const fileBytes = fileBytesOf(row)
      // The entries' bytes are a sum of signed changes. A sum below 0 counts as 0.
      return { id, bytes: Math.max(entryBytesOf(row), 0) + fileBytes, fileBytes }
    })
    largest = [...largest, ...teams].toSorted((a, b) => b.bytes - a.bytes).slice(0, limit)
  }
  return Promise.all(
    largest.map(async team => {
      const about = keyBytes([listOf(teamListName, team.id), aboutId])
      const { siblings } = await access.get(about, { signal })
      return { ...team, name: newestRowOf(siblings)?.name ?? '' }
    })
  )
}
