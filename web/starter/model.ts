/** The app's data, and who may change it. The page and the server both check each write by it. */
import { flag, lastWriteWins, record, register, text, type ValueOf } from 'dynamesh'
import type { FileReference } from 'dynamesh/files'
import type { RenderedEntries, RenderedEntry } from 'dynamesh/rendered'
import { defineModel, type RoleOf, type TeamInfo } from 'dynamesh/teams'
import * as z from 'zod/mini'

export const nameLengthMax = 40
const upTo = (max: number) => z.string().check(z.maxLength(max, `Use at most ${max} characters.`))

/** Each field merges by itself, so one user can rename a task while another ticks it off. */
const task = record({
  title: text(),
  done: flag(),
  photo: register<FileReference | null>(null)
})
const comment = record({ task: text(), text: text() })
/** No user types these, so of two concurrent values the earlier is not worth a review. */
const latestText = lastWriteWins(text())
const photo = z.nullable(z.object({ path: z.string() }))

/** With `'own'`, a user reads all entries, and changes only her own. */
const anyMember = { takers: 'read', comments: 'own', names: 'own' } as const

/** How many teams a user may found. An app for one firm has 0. */
const foundedMax: number = 5

export const model = defineModel({
  collections: {
    tasks: { of: task, schema: z.object({ title: upTo(500), photo }), history: true },
    // Who has taken each task, by the task's id. Only the action `take` writes it.
    takers: { of: latestText },
    // A comment needs no field for its author, because its id proves that.
    comments: { of: comment, schema: z.object({ text: upTo(5000) }) },
    // Each member tells the team her name, so no stranger learns it.
    names: { of: latestText, schema: upTo(nameLengthMax) },
    // The login writes the entry `name`, so a page has it offline too.
    account: { of: latestText }
  },
  roles: {
    admin: { ...anyMember, tasks: 'write', members: 'manage' },
    member: { ...anyMember, tasks: 'write' },
    helper: { ...anyMember, tasks: { edit: ['done'] } },
    viewer: { ...anyMember, tasks: 'read' }
  },
  private: { account: 'read' },
  // Anybody may sign up, so one account gets a bounded share of the disk. Photos count too.
  // Where no stranger can found a team, the teams need no quota.
  space:
    foundedMax > 0
      ? { teamBytesMax: 200_000_000, userBytesMax: 1_000_000, foundedMax }
      : { foundedMax }
})

export type Task = ValueOf<typeof task>
export type Role = RoleOf<typeof model>

/** The action `take` enforces this, and the page draws its button by it. */
export const mayTake = (role: Role | undefined) => role === 'admin' || role === 'member'

/** What the app server puts into the HTML of a first visit. */
export interface FirstRows {
  user: string
  name: RenderedEntry<string>
  teams: readonly TeamInfo<typeof model>[]
  /** The team that is shown, which has the following lists. */
  team: string
  tasks: RenderedEntries<Task>
  takers: RenderedEntries<string>
  names: RenderedEntries<string>
}

/** The team that the address names, or else the one that the user has joined last. */
export const shownTeam = <Each extends { id: string }>(teams: readonly Each[], id: string | null) =>
  teams.find(team => team.id === id) ?? teams.at(-1)
