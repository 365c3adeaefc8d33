/**
 * Each role against each call, on a real server. The clients skip their own checks, and a call counts
 * as done only by what the server then has.
 */
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Doc } from 'yjs'
import { newInvitation, proofOf } from '../../../../src/app/teams/invitations.ts'
import { teamListOf, userListOf } from '../../../../src/app/members/stored.ts'
import { hashOf, listOf, newTeamId } from '../../../../src/app/model/ids.ts'
import { actionsOf } from '../../../../src/entry/actions.ts'
import { httpHandler } from '../../../../src/entry/http.ts'
import { openFiles } from '../../../../src/entry/nodejs-files.ts'
import { renderedEntries } from '../../../../src/entry/rendered.ts'
import { encrypted, text, type Peer } from '../../../../src/entry/server.ts'
import { ownId, teamsOf, userGroup } from '../../../../src/entry/teams.ts'
import { syncDoc } from '../../../../src/entry/yjs.ts'
import { equalBytes } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { listPrefix } from '../../../../src/dynamo/core/ring/two-part-key.ts'
import { Rights } from '../../../../src/dynamo/protocol/access/rights.ts'
import { Io } from '../../../../src/dynamo/protocol/machine/io.ts'
import type { MessageOf } from '../../../../src/dynamo/protocol/wire/messages.ts'
import { answersIn, putsIn } from '../../../../src/dynamo/protocol/wire/pages.ts'
import { keyBytes } from '../../../../src/store/support/key-input.ts'
import { TicketHolder } from '../../../../src/store/engine/access/ticket-holder.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'
import { listening } from '../server/app.ts'
import { notesOf, outcomeOf, rules, teamOf, when } from './app.ts'
import { deviceAt, headersOf, serverOn } from './devices.ts'

const users = ['admin', 'editor', 'member', 'viewer', 'removed', 'stranger'] as const
const roles = ['admin', 'editor', 'member', 'viewer'] as const

async function office() {
  const [{ mesh }, { server, url }] = [await serverOn(), await listening()]
  mesh.attach(server)
  const team = await mesh.teams.found('boss', 'Office')
  for (const role of roles) await mesh.teams.add(team, role, role)
  await mesh.teams.add(team, 'removed', 'admin')
  await mesh.teams.remove(team, 'removed')
  const devices = await Promise.all(users.map(user => deviceAt(url, user)))
  return { mesh, url, team, devices }
}

type Device = Awaited<ReturnType<typeof deviceAt>>
type Calls = Readonly<Record<string, (device: Device) => Promise<boolean>>>

/**
 * Makes the clients send what their tickets do not grant. Such a client takes a refusal for an outage,
 * and goes on trying. So this returns a function that says whether the server has refused it a key.
 */
function skipOwnChecks() {
  const own = vi.spyOn(TicketHolder.prototype, 'grants').mockReturnValue(true)
  const rights = vi.spyOn(Rights.prototype, 'fromClient')
  const replies = vi.spyOn(Io.prototype, 'send')
  onTestFinished(() => void [own, rights, replies].map(spy => spy.mockRestore()))
  /** A page passes if one of its keys has a grant, and the others are refused one by one. */
  const isRefusedIn = (page: MessageOf<'forward-put'>, key: Uint8Array): boolean => {
    const at = putsIn(page).findIndex(put => equalBytes(put.key, key))
    return replies.mock.calls.some(
      ([, reply]) =>
        reply.type === 'put-result' &&
        reply.id === page.id &&
        answersIn(reply)[at]?.status === 'forbidden'
    )
  }
  return ({ peer }: Device, key: Uint8Array) =>
    rights.mock.calls.some(([from, message], at) => {
      if (from === peer.peerId && message.type === 'forward-put' && message.more.length > 0)
        return isRefusedIn(message, key)
      const named = 'key' in message ? message.key : 'list' in message ? message.list : undefined
      const isRefused = rights.mock.results[at]?.value === undefined
      return isRefused && from === peer.peerId && named !== undefined && equalBytes(named, key)
    })
}

/** A line for each call, with the users who have got through. */
async function tableOf(devices: readonly Device[], calls: Calls) {
  const table: Record<string, string> = {}
  for (const [name, call] of Object.entries(calls)) {
    const results = await Promise.all(devices.map(call))
    table[name] = users.filter((_, at) => results[at]).join(' ')
  }
  return table
}

const isDone = async (call: Promise<unknown>) => (await outcomeOf(call)) === 'done'
const [all, members, authors, writers, admins] = [
  users,
  roles,
  roles.slice(0, 3),
  roles.slice(0, 2),
  ['admin']
].map(names => names.join(' '))

test('each role reads only the data that the rules give it', async () => {
  const { mesh, team, devices } = await office()
  const wasRefused = skipOwnChecks()
  const stored = notesOf(mesh, team)
  const gets = async (
    device: Device,
    key: Uint8Array,
    read: (signal: AbortSignal) => Promise<unknown>
  ) => {
    const refused = new AbortController()
    let hasEnded = false
    const reading = isDone(read(refused.signal)).finally(() => (hasEnded = true))
    await until(() => hasEnded || wasRefused(device, key))
    refused.abort()
    return reading
  }
  const reads = (device: Device, list: string) =>
    gets(device, listPrefix(keyBytes(list)), signal => device.peer.range(list, { r: 1, signal }))
  const state = `@teams:roster:${team}`

  expect(
    await tableOf(devices, {
      'read the list': device => reads(device, stored.list),
      'read a group of it': device => reads(device, stored.in('a').list),
      'read a collection of two roles': device => reads(device, listOf('books', team)),
      'read a collection that is not named': device => reads(device, listOf('secrets', team)),
      'read the list outside of teams': device => reads(device, 'notes'),
      'read the list of another team': device => reads(device, listOf('notes', `${team}2`)),
      'read the members': device => reads(device, teamListOf(mesh.peer, team).list),
      'read the teams of another': device => reads(device, userListOf(mesh.peer, 'boss').list),
      'read the team state': device =>
        gets(device, keyBytes(state), signal => device.peer.get(state, { r: 1, signal })),
      'read the private list of another': device => reads(device, listOf('drafts', 'boss')),
      'read a public list': device => reads(device, 'news'),
      'get rendered rows': async ({ headers }) => {
        const login = await mesh.login(new Request('http://localhost/', { headers }))
        return login !== undefined && isDone(renderedEntries(stored.in('a'), login))
      }
    })
  ).toEqual({
    'read the list': members,
    'read a group of it': members,
    'read a collection of two roles': 'admin member',
    'read a collection that is not named': '',
    'read the list outside of teams': '',
    'read the list of another team': '',
    'read the members': members,
    'read the teams of another': '',
    'read the team state': '',
    'read the private list of another': '',
    'read a public list': all,
    'get rendered rows': members
  })
})

test('each role writes only the data that the rules give it', async () => {
  const { mesh, team, devices } = await office()
  const wasRefused = skipOwnChecks()
  const stored = notesOf(mesh, team)
  // Such a write passes the outbox by, where it would wait behind the refused ones.
  const direct = { w: 2 }
  let count = 0
  const idOf = (author: string) => ownId(author, String(count++))
  /** Tries a write, and says whether the server's key has changed. */
  const changes = async (
    device: Device,
    key: string | readonly [string, string],
    write: () => Promise<unknown>
  ) => {
    const dots = async () => (await mesh.peer.get(key)).siblings.map(({ dot }) => dot).join()
    const before = await dots()
    void outcomeOf(write())
    await until(async () => wasRefused(device, keyBytes(key)) || (await dots()) !== before)
    return (await dots()) !== before
  }
  const puts = (device: Device, list: string, id: string) =>
    changes(device, [list, id], () => device.peer.put([list, id], null, 'x', direct))
  const toExisting =
    (author: (device: Device) => string, write: (device: Device, id: string) => Promise<unknown>) =>
    async (device: Device) => {
      const id = idOf(author(device))
      await stored.put(id, 'old')
      return changes(device, [stored.list, id], () => write(device, id))
    }
  const [own, other] = [({ user }: Device) => user, () => 'boss']
  const edit = (device: Device, id: string) => notesOf(device, team).update(id, () => 'new', direct)
  const remove = (device: Device, id: string) => notesOf(device, team).delete(id, direct)
  const inBatch = (device: Device, id: string) =>
    device.peer.batch(batch => {
      batch.put(notesOf(device, team), idOf(device.user), 'mine')
      batch.put(notesOf(device, team), id, 'new')
    })
  const offline = async (device: Device, id: string) => {
    device.peer.cutNetwork(true)
    await outcomeOf(device.peer.put([stored.list, id], null, 'offline', { until: 'saved here' }))
    device.peer.cutNetwork(false)
  }
  const secretsOf = (peer: Peer) =>
    peer
      .collection('notes', {
        of: encrypted(text(), [{ id: 'a', key: new Uint8Array(32).fill(7) }])
      })
      .in(team)
  const encrypting = (author: (device: Device) => string) => (device: Device) => {
    const id = idOf(author(device))
    return changes(device, [stored.list, id], () =>
      secretsOf(device.peer).put(id, 'secret', direct)
    )
  }
  const http = httpHandler(mesh.peer, {
    login: mesh.login,
    collections: { notes: { of: text() } }
  })
  const overHttp = (author: (device: Device) => string) => async (device: Device) => {
    const url = `http://localhost/collections/notes/entries/${encodeURIComponent(idOf(author(device)))}?group=${team}`
    const headers = { ...device.headers, 'content-type': 'application/json' }
    return (await http(new Request(url, { method: 'PUT', headers, body: '"x"' }))).ok
  }
  const logOf = (id: string) => `${stored.list}/${id}:@yjs.${stored.list.length}`

  expect(
    await tableOf(devices, {
      'add an own entry': device => puts(device, stored.list, idOf(device.user)),
      'add one to a group': device => puts(device, stored.in('a').list, idOf(device.user)),
      'add one under the name of another': device => puts(device, stored.list, idOf('boss')),
      'add one without an author': device => puts(device, stored.list, `${count++}${device.user}`),
      'write a key of one part': device => {
        const key = `${stored.list}/${idOf(device.user)}`
        return changes(device, key, () => device.peer.put(key, null, 'x', direct))
      },
      'edit an own entry': toExisting(own, edit),
      'edit that of another': toExisting(other, edit),
      'delete an own entry': toExisting(own, remove),
      'delete that of another': toExisting(other, remove),
      'add an own encrypted entry': encrypting(own),
      'add an encrypted entry of another': encrypting(other),
      'add an own entry over HTTP': overHttp(own),
      'add that of another over HTTP': overHttp(other),
      'write own shared text': device => puts(device, logOf(idOf(device.user)), 'update'),
      'write the text of another': device => puts(device, logOf(idOf('boss')), idOf(device.user)),
      'write a collection that roles only read': device =>
        puts(device, listOf('books', team), idOf(device.user)),
      'write into the generation of another': device =>
        puts(device, listOf('notes', newTeamId('boss', 0)), idOf(device.user)),
      'write the members': device =>
        puts(device, teamListOf(mesh.peer, team).list, hashOf(device.user)),
      'write the own list of teams': device =>
        puts(device, userListOf(mesh.peer, device.user).list, team),
      'write an own private list': device =>
        puts(device, listOf('drafts', userGroup(device.user)), 'a'),
      'write a private list that is only read': device =>
        puts(device, listOf('notices', userGroup(device.user)), 'a'),
      'write a public list that is only read': device => puts(device, 'news', idOf(device.user)),
      'add an own public entry': device => puts(device, 'feedback', idOf(device.user)),
      'add a public entry of another': device => puts(device, 'feedback', idOf('boss')),
      'edit an own entry in a batch': toExisting(own, inBatch),
      'edit that of another in a batch': toExisting(other, inBatch),
      'edit an own entry offline': toExisting(own, offline),
      'edit that of another offline': toExisting(other, offline)
    })
  ).toEqual({
    'add an own entry': authors,
    'add one to a group': authors,
    'add one under the name of another': writers,
    'add one without an author': writers,
    'write a key of one part': writers,
    'edit an own entry': authors,
    'edit that of another': writers,
    'delete an own entry': authors,
    'delete that of another': writers,
    'edit an own entry in a batch': authors,
    'edit that of another in a batch': writers,
    'edit an own entry offline': authors,
    'edit that of another offline': writers,
    'add an own encrypted entry': authors,
    'add an encrypted entry of another': writers,
    'add an own entry over HTTP': authors,
    'add that of another over HTTP': writers,
    'write own shared text': authors,
    'write the text of another': writers,
    'write a collection that roles only read': '',
    'write into the generation of another': '',
    'write the members': '',
    'write the own list of teams': '',
    'write an own private list': all,
    'write a private list that is only read': '',
    'write a public list that is only read': '',
    'add an own public entry': all,
    'add a public entry of another': ''
  })
})

test('each role opens, adds and deletes only the files that the rules give it', async () => {
  const { mesh, url, team, devices } = await office()
  const { list } = notesOf(mesh, team)
  const folder = await temporaryFolder()
  const filesOf = async (user: string) => {
    const options = { url: `${url}/mesh/files`, user, headers: () => headersOf(user) }
    const files = await openFiles({ ...options, storage: join(folder, user) })
    onTestFinished(() => files.close())
    return files
  }
  const boss = await filesOf('boss')
  const photos = new Map<string, { path: string }>()
  for (const user of users) photos.set(user, await boss.add(list, new Blob([user])))
  await when(boss.uploads(), ({ unsent }) => unsent.length === 0)
  const asks = async ({ headers }: Device, method: string, path = '', query = '') =>
    (await fetch(`${url}/mesh/files/${path}${query}`, { method, headers })).status < 300
  const isStored = async (path = '') =>
    (await mesh.files.list(list)).files.some(file => file.path === path)
  const added = new Map<string, string>()

  expect(
    await tableOf(devices, {
      open: device => asks(device, 'GET', photos.get('admin')?.path),
      'open by its URL': device =>
        asks(device, 'GET', photos.get('admin')?.path, '?type=image/png'),
      add: async ({ user }) => {
        const files = await filesOf(user)
        const { path } = await files.add(list, new Blob(['own']))
        added.set(user, path)
        await when(files.uploads(), ({ unsent }) =>
          unsent.every(({ refusal }) => refusal !== undefined)
        )
        return isStored(path)
      },
      'add under the name of another': device =>
        asks(
          device,
          'POST',
          photos.get('admin')?.path.replace(/\w+$/, '0'.repeat(32)),
          `?bytes=1&hash=${'0'.repeat(64)}`
        ),
      'delete an own file': async device => {
        const path = added.get(device.user)
        return (
          (await isStored(path)) && (await asks(device, 'DELETE', path)) && !(await isStored(path))
        )
      },
      'delete that of another': async device => {
        const path = photos.get(device.user)?.path
        await asks(device, 'DELETE', path)
        return !(await isStored(path))
      }
    })
  ).toEqual({
    open: members,
    'open by its URL': members,
    add: authors,
    'add under the name of another': '',
    'delete an own file': authors,
    'delete that of another': writers
  })
})

test('only an admin changes members, and nobody founds or joins in the name of another', async () => {
  const { mesh, team, devices } = await office()
  const sends = async ({ peer, user }: Device, input: object) => {
    const actions = actionsOf(peer, user)
    return (
      (await actions.answer(await actions.send('@teams', { team, ...input }))).refusal === undefined
    )
  }
  const [link, withdrawn] = [
    await mesh.teams.invite(team, 'admin'),
    await mesh.teams.invite(team, 'admin')
  ]
  await mesh.teams.add(
    team,
    users.map(user => `victim of ${user}`),
    'viewer'
  )
  const shownRole = (user: string) => mesh.teams.roleOf(team, user)

  expect(
    await tableOf(devices, {
      invite: device =>
        sends(device, {
          type: 'invite',
          id: newInvitation(team).id,
          role: 'admin',
          lifetimeMs: 60_000
        }),
      withdraw: device => sends(device, { type: 'withdraw', id: withdrawn.id }),
      rename: device => sends(device, { type: 'rename', name: 'Mine' }),
      'become an admin': device =>
        sends(device, { type: 'set-role', user: device.user, role: 'admin' }),
      'change a role': device =>
        sends(device, { type: 'set-role', user: `victim of ${device.user}`, role: 'editor' }),
      'give a role that is not declared': device =>
        sends(device, { type: 'set-role', user: 'boss', role: 'constructor' }),
      remove: device => sends(device, { type: 'remove', user: `victim of ${device.user}` }),
      'add a stranger by a role': device =>
        sends(device, { type: 'set-role', user: 'zoe', role: 'viewer' }),
      'add a stranger as a back end would': device =>
        sends(device, { type: 'add', users: ['zoe'], role: 'viewer' }),
      'join with the signature of another': device =>
        sends(device, { type: 'join', ...proofOf(link.code, 'zoe'), user: 'zoe' }),
      'found the team again': device => sends(device, { type: 'found', name: 'Mine' }),
      'found a team in the generation of another': device =>
        sends(device, { type: 'found', name: 'Mine', team: newTeamId('boss', 0) }),
      'delete, unless an admin': async device =>
        device.user !== 'admin' && sends(device, { type: 'delete' })
    })
  ).toEqual({
    invite: admins,
    withdraw: admins,
    rename: admins,
    'become an admin': admins,
    'change a role': admins,
    'give a role that is not declared': '',
    remove: admins,
    'add a stranger by a role': '',
    'add a stranger as a back end would': '',
    'join with the signature of another': '',
    'found the team again': '',
    'found a team in the generation of another': '',
    'delete, unless an admin': ''
  })
  expect(await Promise.all([...users, 'zoe'].map(shownRole))).toEqual([
    ...roles,
    undefined,
    undefined,
    undefined
  ])
})

test('what a page says that its user can do is what its calls then do', async () => {
  const { mesh, team, devices } = await office()
  for (const device of devices.slice(0, roles.length)) {
    const teams = teamsOf(device, rules)
    const { can } = await teamOf({ teams }, team)
    const [notes, mine, his] = [notesOf(device, team), ownId(device.user), ownId('boss')]
    await notesOf(mesh, team).put(his, 'his')
    const books = device.peer.collection('books', { of: text() }).in(team)
    expect([
      can('add', 'notes'),
      can('edit', 'notes', mine),
      can('edit', 'notes', his),
      can('read', 'books'),
      can('add', 'books'),
      teams.can('add', 'news'),
      teams.can('add', 'feedback'),
      can('edit', 'notes')
    ]).toEqual([
      await isDone(notes.put(mine, 'mine')),
      await isDone(notes.update(mine, () => 'edited')),
      await isDone(notes.update(his, () => 'edited')),
      await isDone(books.keys()),
      await isDone(books.put(mine, 'mine')),
      await isDone(device.peer.put(['news', mine], null, '')),
      await isDone(device.peer.put(['feedback', mine], null, '')),
      await isDone(notes.clear())
    ])
    // A clear that is refused deletes nothing, not even what is the caller's own.
    if (device.user === 'member') expect(await notesOf(mesh, team).keys()).toContain(mine)
  }
})

test('an author is seen in the room and types in her own text, and a viewer only looks on', async () => {
  const { mesh, team, devices } = await office()
  const [admin, , member, viewer, removed] = devices as [Device, Device, Device, Device, Device]
  const { list } = notesOf(mesh, team)
  const enter = ({ peer, user }: Device) => {
    const room = peer.presence(list)
    room.set({ name: user })
    onTestFinished(room.subscribe(() => {}))
    return room
  }
  const refused = [enter(viewer), enter(removed)]
  for (const room of refused) await when(room, ({ error }) => error?.code === 'ERR_FORBIDDEN')
  enter(member)
  const seen = await when(enter(admin), visitors => visitors.length > 1)
  expect(seen.map(({ name }) => name)).toEqual(['admin', 'member'])

  const [key, hers, his] = [[list, ownId('member')] as const, new Doc(), new Doc()]
  const typed = syncDoc(member.peer, key, hers)
  hers.getText().insert(0, 'Boil water.')
  await typed.stop()
  const read = syncDoc(viewer.peer, key, his)
  await read.loaded
  expect(his.getText().toJSON()).toBe('Boil water.')
  await read.stop()
})
