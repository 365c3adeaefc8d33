/** The data of the app that reopening.test.ts opens, for its page and its server. */
import { record, text } from '../../../../src/entry/public.ts'
import { defineTeams } from '../../../../src/entry/teams.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'

export const rules = defineTeams({ roles: { admin: { tasks: 'write', members: 'manage' } } })

export const rowsShown = 50

const task = record({ title: text() })

export const tasksOf = (peer: Peer, team: string) => peer.collection('tasks', { of: task }).in(team)
