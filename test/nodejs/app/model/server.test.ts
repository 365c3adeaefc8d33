/** Each kind of limit against each way in, on a real server, by clients that check nothing. */
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { openFiles } from '../../../../src/entry/nodejs-files.ts'
import { flag, json, number, record, text, type Peer } from '../../../../src/entry/nodejs.ts'
import { defineModel, defineTeams } from '../../../../src/entry/teams.ts'
import { deviceOf } from '../../../../src/store/crdt/actors.ts'
import { nextEvent, temporaryFolder } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'
import { boiler, fields, job, outcomeOf, type Job } from './plumbers.ts'
import { realApp } from './real-app.ts'

const list = 'jobs:firm'
const jobsOf = (peer: Peer) => peer.collection('jobs', { of: job }).in('firm')
const call: Job = { ...boiler, technician: '', hours: 0, tags: [], parts: {} }

/** The outcome of a write that was made offline, which the server gets later. */
async function offline(peer: Peer, write: () => Promise<unknown>) {
  const refused = peer.refused()
  peer.cutNetwork(true)
  await write()
  peer.cutNetwork(false)
  await until(
    async () =>
      (await peer.outbox()).length === refused.snapshot().length &&
      peer.sync().snapshot() !== 'saved here'
  )
  const [first] = refused.snapshot()
  await first?.discard()
  await until(() => refused.snapshot().length === 0)
  return first?.error.details['reason'] ?? 'taken'
}

/** `undefined` deletes. */
type Way = (peer: Peer, id: string, value: Job | undefined, server: Peer) => Promise<unknown>
const edit = (peer: Peer, id: string, value: Job | undefined, options = {}) =>
  value ? jobsOf(peer).update(id, () => value, options) : jobsOf(peer).delete(id, options)
const ways: Record<string, Way> = {
  'an edit': (peer, id, value) => outcomeOf(edit(peer, id, value)),
  'an edit past the outbox': (peer, id, value) => outcomeOf(edit(peer, id, value, { w: 2 })),
  'an offline edit': (peer, id, value) => offline(peer, () => edit(peer, id, value)),
  'a batch': (peer, id, value) =>
    offline(peer, () =>
      peer.batch(batch =>
        value ? batch.update(jobsOf(peer), id, () => value) : batch.delete(jobsOf(peer), id)
      )
    ),
  'a put of bytes': async (peer, id, value) => {
    const { context, values } = await peer.get([list, id])
    if (value === undefined) return outcomeOf(peer.delete([list, id], context))
    // The check of a collection gets the bytes that its write would store.
    let bytes = values[0] as Uint8Array
    const check = (write: { value: Uint8Array | undefined }) => {
      bytes = write.value as Uint8Array
      throw new Error('only the bytes are wanted')
    }
    await outcomeOf(
      peer
        .collection('jobs', { of: job, check })
        .in('firm')
        .update(id, () => value)
    )
    return outcomeOf(peer.put([list, id], context, bytes))
  }
}

const stories: readonly (readonly [string, Job | undefined, Job | undefined, unknown])[] = [
  ['ben', boiler, { ...boiler, notes: 'tap', status: 'done' }, 'taken'],
  ['dan', undefined, call, 'taken'],
  ['eva', { ...boiler, status: 'done' }, undefined, 'taken'],
  [
    'ada',
    boiler,
    { ...boiler, parts: { valve: -2 } },
    'The field parts.valve: A quantity is not negative.'
  ],
  ['ada', boiler, { ...boiler, notes: 'x'.repeat(4000) }, expect.stringMatching(/may have 4000/)],
  ['ben', boiler, { ...boiler, address: 'Oak 2' }, 'You may not change the field address.'],
  ['ben', boiler, { ...boiler, hours: 2 }, 'You may not change the field hours.'],
  ['ben', boiler, { ...boiler, tags: [] }, 'You may not change the field tags.'],
  ['ben', call, { ...call, notes: 'tap' }, 'This is not your job.'],
  ['ben', undefined, boiler, 'You may not add an entry here.'],
  ['ben', boiler, undefined, 'You may not delete this entry.'],
  ['dan', undefined, { ...call, status: 'done' }, 'You may not set the field status.'],
  ['eva', boiler, { ...boiler, notes: 'tap' }, 'You may not change this entry.'],
  ['eva', boiler, undefined, 'You may not delete this entry.']
]

test.each(Object.entries(ways))('each limit holds for %s', async (_, way) => {
  const { mesh, client } = await realApp()
  const peers = new Map<string, Peer>()
  for (const [at, [user, before, after, wanted]] of stories.entries()) {
    const [id, peer] = [`${at}`, peers.get(user) ?? (await client(user))]
    peers.set(user, peer)
    if (before !== undefined) await jobsOf(mesh.peer).put(id, before)
    await jobsOf(peer).get(id)
    expect([at, await way(peer, id, after, mesh.peer)]).toEqual([at, wanted])
    expect((await jobsOf(mesh.peer).get(id)).value).toEqual(wanted === 'taken' ? after : before)
  }
})

test('clear deletes only what the role may delete', async () => {
  const { mesh, client } = await realApp()
  await jobsOf(mesh.peer).put('open', boiler)
  const [ben, eva] = [await client('ben'), await client('eva')]
  for (const peer of [ben, eva]) {
    await outcomeOf(jobsOf(peer).clear())
    await until(async () => (await peer.outbox()).every(({ state }) => state === 'refused'))
  }
  expect(await jobsOf(mesh.peer).keys()).toEqual(['open'])
})

type Node = [values: [string, number, number, string][], children: [string, Node][]]
type Stored = [version: number, seen: [string, number][], root: Node]
const below = (node: Node, ...names: string[]): Node =>
  names.reduce((at, name) => at[1].find(([each]) => each === name)?.[1] as Node, node)
const register = (json: string, timeMs = Date.now()): Node => [
  [],
  [['=', [[['', 0, timeMs, json]], []]]]
]
const setField = (root: Node, name: string, node: Node) =>
  void (root[1] = [...root[1].filter(([each]) => each !== name), [name, node]])
const foreign = 'Your change builds on edits of others that the server does not have.'

test('what the typed value hides is judged too', async () => {
  const { mesh, client } = await realApp()
  const [ada, ben] = [await client('ada'), await client('ben')]
  const forgeries: readonly (readonly [Peer, (stored: Stored) => unknown, unknown, object?])[] = [
    [ada, () => 'hello', 'The value is not of the type of its collection.'],
    [
      ada,
      ([, , root]) => setField(root, '.notes', register('7')),
      'The field notes does not fit its type.'
    ],
    [
      ada,
      ([, , root]) => void below(root, '.hours', '#')[0].push(['a', 1, 0, '0.5']),
      'The field hours does not fit its type.'
    ],
    [
      ada,
      ([, , root]) => setField(root, '.junk', register(`"${'x'.repeat(900_000)}"`)),
      "The field junk is not in the server's model."
    ],
    [
      ada,
      ([, , root]) => setField(root, '-', register(`"${'x'.repeat(900_000)}"`)),
      expect.stringMatching(/may have 4000/)
    ],
    [
      ada,
      stored => JSON.stringify(stored) + ' '.repeat(5000),
      expect.stringMatching(/may have 4000/)
    ],
    [
      ada,
      stored => void (stored[0] = 999),
      "The entry has version 999, and the server's model has 1."
    ],
    [
      ben,
      () => undefined,
      'You may not let this entry expire.',
      { expiresAt: Date.now() + 3_600_000 }
    ],
    [
      ben,
      ([, , root]) => setField(root, '.address', register('"Elm 1"', 2 ** 50)),
      'You may not change the field address.'
    ],
    [
      ben,
      ([, , root]) => void below(root, '.tags', '+"gas"')[0].push(['zzzzzz.1aaaa', 1, 0, '0']),
      'You may not change the field tags.'
    ],
    [
      ben,
      ([, , root]) =>
        void below(root, '.tags', '+"gas"')[0].push([deviceOf(ben.peerId), 1, 0, '0']),
      'You may not change the field tags.'
    ],
    [ben, stored => void (stored[1] = stored[1].map(([actor]) => [actor, 1e9])), foreign],
    [ben, stored => void stored[1].push([String(stored[1][0]).slice(0, 6), 2 ** 50]), foreign],
    [ben, ([, , root]) => setField(root, '^', [[['^0', 1, 1, '[2,["a"],[]]']], []]), foreign]
  ]
  for (const [at, [peer, forge, wanted, options]] of forgeries.entries()) {
    const key = [list, `${at}`] as const
    await jobsOf(mesh.peer).put(key[1], boiler)
    const { texts, context } = await peer.get(key)
    const stored = JSON.parse(texts[0] ?? '') as Stored
    const forged = (forge(stored) as string | undefined) ?? JSON.stringify(stored)
    const outcome = await outcomeOf(peer.put(key, context, forged, { w: 2, ...options }))
    expect([at, outcome]).toEqual([at, wanted])
    expect((await mesh.peer.get(key)).texts).toEqual(texts)
  }

  await jobsOf(mesh.peer).put('old', boiler)
  const [earlier = ''] = (await ben.get([list, 'old'])).texts
  await edit(ada, 'old', { ...boiler, address: 'Oak 2' })
  const { context } = await ben.get([list, 'old'])
  expect(await outcomeOf(ben.put([list, 'old'], context, earlier))).toBe(
    'You may not change the field address.'
  )
  for (const key of [
    `${list}/plain`,
    `${list}:`,
    [list, Uint8Array.of(0xfe)],
    [`${list}/1:@yjs.9`, 'a']
  ] as const)
    expect(await outcomeOf(ada.put(key, null, earlier))).toMatch(
      /^The id of the entry|no shared text/
    )
  expect(await outcomeOf(ben.put([`${list}:archive`, '1'], null, earlier))).toBe(
    'You may not add an entry here.'
  )
  expect(await outcomeOf(ben.put([`${list}/x`, '1'], null, earlier))).toBe('ERR_FORBIDDEN')
})

test('a codec has its schema, and what the server cannot read has its bound on bytes', async () => {
  const { client } = await realApp()
  const [ada, ben] = [await client('ada'), await client('ben')]
  const routesOf = (peer: Peer) =>
    peer.collection('routes', { codec: json<unknown>(), merge: 'last-write-wins' }).in('firm')
  expect(await outcomeOf(routesOf(ada).put('monday', null, [7]))).toMatch(/^The field 0: /)
  expect(await outcomeOf(ada.put(['routes:firm', 'monday'], null, '['))).toMatch(/not of the type/)
  expect(await outcomeOf(routesOf(ben).put('monday', null, ['1']))).toBe(
    'You may not add an entry here.'
  )
  await routesOf(ada).put('monday', null, ['1'])
  expect(await outcomeOf(routesOf(ben).update('monday', () => ['2']))).toBe('taken')
  for (const key of [
    ['codes:firm', 'a'],
    ['manuals:firm/a:@yjs.12', '1']
  ] as const) {
    expect(await outcomeOf(ada.put(key, null, 'x'.repeat(1001)))).toMatch(/would have 1001 bytes/)
    expect(await outcomeOf(ada.put(key, null, 'x'))).toBe('taken')
  }
  expect(await outcomeOf(ben.put(['codes:firm', 'a'], null, 'y'))).toBe(
    'You may not change this entry.'
  )
})

test('a refused write keeps its reason through a restart of its device', async () => {
  const { mesh, client } = await realApp()
  await jobsOf(mesh.peer).put('1', call)
  const storage = await temporaryFolder()
  const ben = await client('ben', { storage })
  await jobsOf(ben).get('1')
  ben.cutNetwork(true)
  await edit(ben, '1', { ...call, notes: 'tap' })
  ben.cutNetwork(false)
  await until(async () => (await ben.outbox())[0]?.state === 'refused')
  await ben.stop()
  const again = (await client('ben', { storage })).refused()
  const { error } = await until(() => again.snapshot()[0])
  expect(error).toMatchObject({
    code: 'ERR_REJECTED',
    details: { reason: 'This is not your job.' }
  })
})

const notes = { of: record({ title: text() }) }
const notesOf = (peer: Peer, options: object = notes) => peer.collection<object>('notes', options)

test('a field of the next deploy waits on its device, and arrives after the deploy', async () => {
  const next = { of: record({ title: text(), done: flag() }) }
  const modelWith = (declared: object) =>
    defineModel({
      collections: { notes: declared },
      roles: { boss: { members: 'manage' }, technician: {}, dispatcher: {}, archivist: {} },
      public: { notes: 'write' }
    })
  const { mesh, client, deploy } = await realApp({ model: modelWith(notes) as never })
  const ada = await client('ada')
  const told = nextEvent(ada, 'error')
  await notesOf(ada, next).put('1', { title: 'Tea', done: true })
  expect(await told).toMatchObject({
    code: 'ERR_DEFERRED',
    message: expect.stringContaining('field done')
  })
  expect(await notesOf(mesh.peer).keys()).toEqual([])
  await deploy({ model: modelWith(next) })
  await until(() => ada.sync().snapshot() === 'on the server')
  expect((await notesOf(mesh.peer, next).get('1')).value).toEqual({ title: 'Tea', done: true })
})

test('an old tab still writes, puts back and edits a field that the model has dropped', async () => {
  const old = { of: record({ title: text(), done: flag() }) }
  const dropping = defineModel({
    collections: { notes: { ...notes, version: 2, dropped: ['done'] } },
    roles: {
      boss: { notes: 'write', members: 'manage' },
      technician: { notes: { edit: ['title'] } },
      dispatcher: {},
      archivist: {}
    }
  })
  const { mesh, client } = await realApp({ model: dropping as never })
  const [ada, ben] = [await client('ada'), await client('ben')]
  const [ofAda, ofBen] = [notesOf(ada, old).in('firm'), notesOf(ben, old).in('firm')]
  const stored = notesOf(mesh.peer, { ...notes, version: 2 }).in('firm')
  const [tea, strict] = [{ title: 'Tea', done: true }, { w: 2 }]
  await stored.put('1', { title: 'Milk' })
  await ofBen.update('1', () => tea, strict)
  await ofAda.delete('1', strict)
  await ofAda.put('1', tea, strict)
  await ofAda.put('2', tea, strict)
  expect((await stored.entries()).entries.map(({ value }) => value)).toEqual([
    { title: 'Tea' },
    { title: 'Tea' }
  ])
})

/** An app with one collection, in which the technician has these limits. */
function appWith(declared: object, limits: object) {
  const model = defineModel({
    collections: { notes: declared as typeof notes },
    roles: {
      boss: { notes: 'write', members: 'manage' },
      technician: { notes: limits },
      dispatcher: {},
      archivist: {}
    }
  })
  return realApp({ model: model as never })
}

test('pages of two versions edit an entry that the model upgrades, each within its role', async () => {
  const first = { of: record({ notes: text(), kilos: number() }) }
  const second = {
    of: record({ notes: text(), kilos: number(), grams: number() }),
    version: 2,
    upgrade: (old: { notes: string; kilos: number; grams: number }) => ({
      ...old,
      grams: old.kilos * 1000
    })
  }
  const { mesh, client } = await appWith(second, { edit: ['notes'] })
  const [ada, ben] = [await client('ada'), await client('ben')]
  const change = (peer: Peer, options: object, changed: object) =>
    notesOf(peer, options)
      .in('firm')
      .update('1', old => ({ ...old, ...changed }))
  await notesOf(ada, first).in('firm').put('1', { notes: '', kilos: 2 })
  expect(await outcomeOf(change(ben, first, { notes: 'old tab' }))).toBe('taken')
  const late = async () => {
    await change(ben, second, { notes: 'new tab' })
    await change(ada, first, { kilos: 3 })
  }
  expect(await offline(ben, late)).toBe('taken')
  expect(await outcomeOf(change(ben, first, { notes: 'old again' }))).toBe('taken')
  expect(await outcomeOf(change(ben, second, { notes: 'new again' }))).toBe('taken')
  expect(await outcomeOf(change(ben, second, { grams: 1 }))).toBe(
    'You may not change the field grams.'
  )
  const { value } = await notesOf(mesh.peer, second).in('firm').get('1')
  expect(value).toEqual({ notes: 'new again', kilos: 3, grams: 3000 })
})

test('what upgrade fills in from an edit of an old tab does not count against its role', async () => {
  const first = { of: record({ status: text(), kilos: number() }) }
  const second = {
    of: record({ status: text(), kilos: number(), label: text() }),
    version: 2,
    upgrade: (old: { status: string; kilos: number; label: string }) => ({
      ...old,
      label: `${old.status}, ${old.kilos} kg`
    })
  }
  const { mesh, client } = await appWith(second, { add: ['status'], edit: ['status'] })
  const ben = await client('ben')
  const change = (options: object, id: string, changed: object) =>
    notesOf(ben, options)
      .in('firm')
      .update(id, old => ({ kilos: 0, ...old, ...changed }))
  const stored = notesOf(mesh.peer, second).in('firm')
  expect(await outcomeOf(change(first, '1', { status: 'open' }))).toBe('taken')
  expect(await outcomeOf(change(first, '1', { status: 'started' }))).toBe('taken')
  const acrossReload = async () => {
    await change(first, '1', { status: 'done' })
    await change(second, '1', { status: 'paid' })
  }
  expect(await offline(ben, acrossReload)).toBe('taken')
  expect((await stored.get('1')).value).toEqual({ status: 'paid', kilos: 0, label: 'done, 0 kg' })
  expect(await outcomeOf(change(second, '1', { label: 'free' }))).toBe(
    'You may not change the field label.'
  )
  expect(await outcomeOf(change(first, '2', { status: 'open', kilos: 1 }))).toBe(
    'You may not set the field kilos.'
  )
})

test('a delete of some siblings shows nothing that its writer may not write', async () => {
  const { mesh, client } = await appWith(
    { of: job, schema: z.object({ status: z.enum(['open', 'done']) }) },
    { edit: ['notes'], delete: true }
  )
  const stored = mesh.peer.collection('notes', { of: job }).in('firm')
  for (const [user, field, wanted] of [
    ['ada', 'status', expect.stringMatching(/^The field status: /)],
    ['ben', 'address', 'This entry has changed meanwhile.'],
    ['ben', 'notes', 'taken']
  ] as const) {
    const [peer, key] = [await client(user), ['notes:firm', field] as const]
    await stored.put(field, boiler)
    const hidden = JSON.parse((await peer.get(key)).texts[0] ?? '') as Stored
    // The second put replaces the stamp of the hidden value, so that is not even a conflict.
    await stored.put(field, boiler)
    const { context } = await peer.get(key)
    for (const value of below(hidden[2], `.${field}`, '=')[0]) value[3] = '"hidden"'
    await peer.put(key, null, JSON.stringify(hidden), { w: 2 })
    expect(await outcomeOf(peer.delete(key, context, { w: 2 }))).toEqual(wanted)
    const shown = wanted === 'taken' ? { ...boiler, notes: 'hidden' } : boiler
    expect((await stored.get(field)).value).toEqual(shown)
  }
})

test('a rule that throws refuses the write, is reported, and stops nothing', async () => {
  const broken = defineModel({
    collections: { notes },
    roles: { boss: { members: 'manage' }, technician: {}, dispatcher: {}, archivist: {} },
    public: { notes: { add: true, if: ({ after }) => JSON.parse(after?.title ?? '') === 1 } }
  })
  const { client, errors } = await realApp({ model: broken as never })
  const ada = await client('ada')
  expect(await outcomeOf(notesOf(ada).put('1', { title: '{' }))).toBe(
    'The rule for this change has failed on the server.'
  )
  expect(await outcomeOf(notesOf(ada).put('1', { title: '1' }))).toBe('taken')
  expect(errors).toEqual([expect.any(SyntaxError)])
})

test('a ticket of an earlier deploy gains nothing when a limited role loses its right', async () => {
  const { mesh, client, deploy } = await realApp()
  await jobsOf(mesh.peer).put('1', boiler)
  const ben = await client('ben')
  for (const jobs of ['read', 'own'] as const) {
    const others = { dispatcher: {}, archivist: {} }
    const roles = { boss: { members: 'manage' }, technician: { jobs }, ...others } as const
    await deploy({ model: defineModel({ collections: { jobs: { of: record(fields) } }, roles }) })
    expect(await outcomeOf(edit(ben, '1', undefined, { w: 2 }))).toMatch(
      /does not let your role write/
    )
  }
  await deploy({ model: undefined, teams: defineTeams({ public: { jobs: 'read' } }) })
  expect(await outcomeOf(edit(ben, '1', undefined, { w: 2 }))).toMatch(/lacks the app's model/)
})

test("the grants of the app's login are subject to the schema, and to no role", async () => {
  const grants = ['jobs', 'extra'].map(prefix => ({ prefix, read: true, write: true }))
  const { client } = await realApp({ login: () => ({ user: 'ben', grants }) })
  const ben = await client('ben')
  expect(await outcomeOf(edit(ben, '1', boiler))).toBe('taken')
  expect(await outcomeOf(edit(ben, '1', { ...boiler, status: 'lost' }))).toMatch(
    /^The field status/
  )
  expect(await outcomeOf(ben.put('extra/any', null, 'bytes'))).toBe('taken')
})

test("a technician attaches a photo and deletes it, and cannot delete the boss's", async () => {
  const { url } = await realApp()
  async function attach(user: string) {
    const [storage, headers] = [join(await temporaryFolder(), 'files'), { 'dynamesh-user': user }]
    const files = await openFiles({
      url: `${url}/mesh/files`,
      user,
      storage,
      headers: () => headers
    })
    onTestFinished(() => files.close())
    const file = await files.add(list, new Blob([user]))
    await until(() => files.uploads().snapshot().unsent.length === 0)
    return file
  }
  const remove = async (user: string, { path }: { path: string }) =>
    (
      await fetch(`${url}/mesh/files/${path}`, {
        method: 'DELETE',
        headers: { 'dynamesh-user': user }
      })
    ).status
  const [ofAda, ofBen] = [await attach('ada'), await attach('ben')]
  expect([
    await remove('ben', ofAda),
    await remove('ben', ofBen),
    await remove('ada', ofAda)
  ]).toEqual([403, 200, 200])
})
