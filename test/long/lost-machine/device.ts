/** A user's device, made of the parts that a page of the starter has. */
import assert from 'node:assert/strict'
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { actionsOf } from '../../../src/entry/actions.ts'
import { openFiles, type FileReference } from '../../../src/entry/nodejs-files.ts'
import { counter, createPeer, flag, record, register, text } from '../../../src/entry/nodejs.ts'
import { defineTeams, teamsOf } from '../../../src/entry/teams.ts'
import type { BuiltStarter } from '../../setup/app/built-starter.ts'

/** The run adds `edits` to the starter's model, so that an edit that counts twice is seen. */
const task = record({
  title: text(),
  done: flag(),
  photo: register<FileReference | null>(null),
  edits: counter()
})
const rules = defineTeams({
  roles: {
    admin: { tasks: 'write', takers: 'read', members: 'manage' },
    member: { tasks: 'write', takers: 'read' }
  }
})
let visitors = 0

/** As a user who presses the button again while the app is away. */
export async function patiently<Result>(
  attempt: () => Promise<Result>,
  isTransientError: (error: unknown) => boolean = () => true
): Promise<Result> {
  for (const endMs = performance.now() + 300_000; ; await pause(300)) {
    try {
      return await attempt()
    } catch (error) {
      if (performance.now() > endMs || !isTransientError(error)) throw error
    }
  }
}

/** Returns the cookie of the login. */
export async function enter(
  url: string,
  form: 'sign-up' | 'sign-in',
  name: string
): Promise<string> {
  const answer = await fetch(`${url}/api/auth/${form}/email`, {
    method: 'POST',
    headers: {
      'content-type': 'application/json',
      origin: url,
      'x-forwarded-for': `198.51.100.${visitors++ % 250}`
    },
    body: JSON.stringify({ name, email: `${name}@tasks.example`, password: 'only for this run' })
  })
  assert.equal(answer.status, 200, `${form} of ${name}: ${await answer.text()}`)
  return answer.headers
    .getSetCookie()
    .map(cookie => cookie.split(';')[0])
    .join('; ')
}

export type Device = Awaited<ReturnType<typeof openDevice>>

export async function openDevice({ url, folder }: BuiltStarter, cookie: string) {
  const headers: Record<string, string> = { cookie, origin: url }
  const ask = async (method: string, path: string) => {
    const answer = await fetch(`${url}/mesh/session${path}`, { method, headers })
    assert.equal(answer.status, 200)
    return (await answer.json()) as Record<'user' | 'authority' | 'ticket', string>
  }
  const { user, authority } = await patiently(() => ask('GET', ''))
  headers['dynamesh-user'] = user
  const storage = mkdtempSync(join(folder, 'device-'))
  const peer = await patiently(() =>
    createPeer({
      cluster: 'my-app',
      authority,
      storage: join(storage, 'peer'),
      durable: false,
      listen: [],
      join: `${url}/mesh`,
      ticket: async ({ peerId }) => (await ask('POST', `/tickets/${peerId}`)).ticket
    })
  )
  const files = await openFiles({
    url: `${url}/mesh/files`,
    storage: join(storage, 'files'),
    user,
    peer,
    headers: () => headers
  })
  const actions = actionsOf(peer, user)
  const teams = teamsOf({ user, peer }, rules)
  const shown = teams.live()
  const unsubscribe = shown.subscribe(() => {})
  return {
    user,
    peer,
    files,
    actions,
    teams,
    shown,
    team: (id: string) =>
      patiently(
        async () =>
          shown.snapshot().teams.find(team => team.id === id) ??
          assert.fail(`${user} lacks the team ${id}`)
      ),
    tasks: (team: string) => peer.collection('tasks', { of: task }).in(team),
    takers: (team: string) => peer.collection('takers', { of: text() }).in(team),
    close: () => (unsubscribe(), Promise.all([files.close(), peer.stop()]))
  }
}
