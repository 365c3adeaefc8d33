/** The teams of the simulated app: its roles, its collections, and how their keys are named. */
import { partsOf } from '../../../../../src/dynamo/core/ring/two-part-key.ts'
import { counter, map, type Peer } from '../../../../../src/entry/public.ts'
import { defineTeams } from '../../../../../src/entry/teams.ts'

/** `joann` has no device but a changed page, and her name ends like that of `ann`. */
export const users = ['ann', 'bob', 'joann'] as const
export const roles = ['admin', 'member', 'viewer'] as const
export const collections = ['notes', 'plans'] as const

export type Role = (typeof roles)[number]
export type CollectionName = (typeof collections)[number]

/** Shared text and files belong to `notes`. */
export const rules = defineTeams({
  roles: {
    admin: { notes: 'write', plans: 'write', members: 'manage' },
    member: { notes: 'own', plans: 'write' },
    viewer: { notes: 'read' }
  }
})

export const invitationEntriesIn = (peer: Peer, name: CollectionName, team: string) =>
  peer.collection(name, { of: map(counter()) }).in(team)

/** Where something lies in a team. */
export interface Spot {
  readonly team: string
  /** A collection, or `@team` for the list of members. */
  readonly collection: string
  /** The user whose entry, text or file it is. */
  readonly author?: string | undefined
}

export const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

export function spotOfList(list: string): Spot | undefined {
  const [, collection, team] = /^(notes|plans|orders|@team):((?:\w+\\:)?\w+)/.exec(list) ?? []
  return team === undefined || collection === undefined
    ? undefined
    : { collection, team: team.replace('\\', '') }
}

/** The edits of shared text are in a list that is named after its entry. */
export function spotOfKey(key: Uint8Array): Spot | undefined {
  const [list = '', item = ''] = partsOf(key)?.map(textOf) ?? []
  const [spot, entry] = [spotOfList(list), /\/(.*):@yjs/.exec(list)?.[1] ?? item]
  return spot && { ...spot, author: /~(\w+)$/.exec(entry)?.[1] }
}

/** `path` is `USER/GROUP/NAME`. */
export function spotOfFile(path: string): Spot | undefined {
  const [author, group = ''] = path.split('/')
  const spot = spotOfList(decodeURIComponent(group.replaceAll('_', '%')))
  return spot && { ...spot, author }
}
