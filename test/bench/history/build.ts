/** Loads a built checkout, and defines the benchmark's model with it. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as Server from '../../../src/entry/server.ts'
import type * as Teams from '../../../src/entry/teams.ts'

export type CollectionName = 'plain' | 'audited'

export async function entriesOf(build: string) {
  const urlOf = (name: string) => pathToFileURL(join(build, 'dist', 'entry', `${name}.js`)).href
  const server = (await import(urlOf('server'))) as typeof Server
  const teams = (await import(urlOf('teams'))) as typeof Teams
  const of = server.record({ title: server.text(), done: server.flag() })
  const model = teams.defineModel({
    collections: { plain: { of }, audited: { of, history: true } },
    roles: { member: { plain: 'write', audited: 'write', members: 'manage' } }
  })
  return { server, teams, model, of }
}
