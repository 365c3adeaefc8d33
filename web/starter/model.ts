/** The app's data, and who may change it, for both the page and the server. */
import { flag, record, register, text, type Peer } from 'dynamesh'
import type { FileReference } from 'dynamesh/files'
import type { RenderedEntries, RenderedEntry } from 'dynamesh/rendered'
import { defineTeams, userGroup, type Team, type TeamInfo } from 'dynamesh/teams'

/** The servers enforce these. With `'own'`, a user reads all entries, and changes only her own. */
export const rules = defineTeams({
  roles: {
    admin: { tasks: 'write', takers: 'read', comments: 'own', names: 'own', members: 'manage' },
    member: { tasks: 'write', takers: 'read', comments: 'own', names: 'own' },
    viewer: { tasks: 'read', takers: 'read', comments: 'own', names: 'own' }
  },
  private: { account: 'read' }
})

export type AppTeam = Team<typeof rules>
export type Role = AppTeam['role']

/** The action `take` enforces this, and the page draws its button by it. */
export const mayTake = (role: Role | undefined) => role === 'admin' || role === 'member'

export interface Task {
  title: string
  done: boolean
  photo: FileReference | null
}

/** Each field merges by itself, so one user can rename a task while another ticks it off. */
const task = record({
  title: text(),
  done: flag(),
  photo: register<FileReference | null>(null)
})

export const tasksOf = (peer: Peer, team: string) => peer.collection('tasks', { of: task }).in(team)

/** Who has taken each task, by the task's id. Only the action `take` writes it. */
export const takersOf = (peer: Peer, team: string) =>
  peer.collection('takers', { of: text() }).in(team)

/** A comment needs no field for its author, because its id proves that. */
export const commentsOf = (peer: Peer, team: string) =>
  peer.collection('comments', { of: record({ task: text(), text: text() }) }).in(team)

/** Each member tells the team her name, so no stranger learns it. */
export const namesOf = (peer: Peer, team: string) =>
  peer.collection('names', { of: text() }).in(team)

/** The login writes the entry `name`, so a page has it offline too. */
export const accountOf = (peer: Peer, user: string) =>
  peer.collection('account', { of: text() }).in(userGroup(user))

/** What the app server puts into the HTML of a first visit. */
export interface FirstRows {
  user: string
  name: RenderedEntry<string>
  teams: readonly TeamInfo<typeof rules>[]
  /** The team that is shown, which has the following lists. */
  team: string
  tasks: RenderedEntries<Task>
  takers: RenderedEntries<string>
  names: RenderedEntries<string>
}

/** The team that the address names, or else the one that the user has joined last. */
export const shownTeam = <Each extends { id: string }>(teams: readonly Each[], id: string | null) =>
  teams.find(team => team.id === id) ?? teams.at(-1)
