/** Actions on real peers in memory. `test/simulated/app/rules/` has the faults and the long waits. */
import { afterEach, beforeEach, describe, expect, expectTypeOf, test, vi } from 'vitest'
import { z } from 'zod'
import {
  actionGrants,
  actionsOf,
  defineAction,
  refuse,
  serveActions,
  type ActionFailure,
  type Actions,
  type ActionServer
} from '../../../src/entry/actions.ts'
import { counter, flag, type Peer } from '../../../src/entry/public.ts'
import { testCluster, type TestCluster } from '../../../src/entry/testing.ts'
import { newId } from '../../../src/app/actions/stored.ts'
import {
  answersList,
  begunList,
  inboxScopeOf,
  inboxList
} from '../../../src/app/keys/action-keys.ts'
import { patienceMs } from '../../setup/patience.ts'

const patient = { timeout: patienceMs, interval: 5 }
const totalsOf = (peer: Peer) => peer.collection('totals', { of: counter() })
const approvalsOf = (peer: Peer) => peer.collection('approvals', { of: flag() })
const mailer = vi.fn<(key: string, user: string) => unknown>()

const definitionsFor = (peer: Peer) => ({
  add: defineAction({
    input: z.object({ amount: z.number().positive().default(1) }),
    decide: ({ amount }) => amount,
    apply: (amount, { update }) => update(totalsOf(peer), 'sum', (sum = 0) => sum + amount)
  }),
  approve: defineAction({
    input: z.object({ id: z.string(), isAllowed: z.boolean().default(true) }),
    async decide({ id, isAllowed }, { claim }) {
      if (!(await claim(id))) return refuse('It is not open.')
      return isAllowed ? id : refuse('You may not.')
    },
    async apply(id, { update, once, user }) {
      await update(approvalsOf(peer), id, () => true)
      await update(totalsOf(peer), 'approved', (sum = 0) => sum + 1)
      await mailer(once('mail').requestId, user)
    }
  }),
  reopen: defineAction({
    input: z.string(),
    decide: async (approval, { release }) =>
      (await release('taxi', approval)) ? null : refuse('It is open.'),
    apply: (_plan, { update }) => update(approvalsOf(peer), 'taxi', () => false)
  })
})
type App = ReturnType<typeof definitionsFor>

let testing: TestCluster
let failures: ActionFailure[]

beforeEach(async () => {
  testing = await testCluster()
  failures = []
  mailer.mockReset()
})
afterEach(() => testing.stop())

function serve(): ActionServer {
  const { server } = testing
  return serveActions(server, definitionsFor(server), { onError: each => failures.push(each) })
}

async function logIn(user: string): Promise<{ peer: Peer; actions: Actions<App> }> {
  const grants = ['totals', 'approvals'].map(prefix => ({ prefix, read: true }))
  const peer = await testing.device({ user, grants })
  return { peer, actions: actionsOf<App>(peer, user) }
}

async function reasonOf(actions: Actions<App>, sent: Promise<string>): Promise<string | undefined> {
  return (await actions.answer(await sent)).refusal?.reason
}

const total = async (id: string) => (await totalsOf(testing.server).get(id)).value

test('an action waits within its call, and the screen has its effect before it stops waiting', async () => {
  serve()
  const { peer, actions } = await logIn('ada')
  const approval = approvalsOf(peer).liveEntry('taxi')
  const sent = actions.send('approve', { id: 'taxi' })
  const drawn = new Set<boolean>()
  const draw = (): void =>
    void drawn.add(
      approval.snapshot().value === true || actions.live().snapshot().waiting.length > 0
    )
  approval.subscribe(draw)
  actions.live().subscribe(draw)
  expect(await actions.answer(await sent)).toEqual({ refusal: undefined })
  await expect.poll(() => actions.sync().snapshot(), patient).toBe('on the server')
  expect([...drawn]).toEqual([true])
  expect(actions.live().snapshot()).toEqual({ waiting: [], refused: [], error: undefined })
  expect(failures).toEqual([])
})

test('one definition types the page and the back end', async () => {
  const { actions } = await logIn('ada')
  expectTypeOf(actions.send<'reopen'>)
    .parameter(1)
    .toEqualTypeOf<string>()
  expectTypeOf<Parameters<App['add']['apply']>[0]>().toEqualTypeOf<number>()
  await actions.send('reopen', 'taxi')
  const inputs = actions
    .live()
    .snapshot()
    .waiting.flatMap(({ name, input }) => (name === 'reopen' ? input.toUpperCase() : []))
  expect(inputs).toEqual(['TAXI'])
})

test('a device that has never read its inbox sends offline, and each action counts once', async () => {
  const peer = await testing.device({ user: 'ada', grants: [] })
  peer.cutNetwork(true)
  const actions = actionsOf<App>(peer, 'ada')
  const ids: string[] = []
  for (let count = 0; count < 80; count++) ids.push(await actions.send('add', {}))
  expect(
    actions
      .live()
      .snapshot()
      .waiting.map(({ id }) => id)
  ).toEqual(ids)
  expect(actions.sync().snapshot()).toBe('waiting for the network')
  const servers = [serve(), serve()]
  peer.cutNetwork(false)
  await Promise.all(ids.map(id => actions.answer(id)))
  expect(await total('sum')).toBe(80)
  await expect
    .poll(() => servers.map(each => each.metrics()['actions.waiting']), patient)
    .toEqual([0, 0])
  await expect
    .poll(async () => (await testing.server.range(begunList)).entries, patient)
    .toEqual([])
})

test('the sync state counts an action that is on the server and has no answer', async () => {
  const { peer, actions } = await logIn('ada')
  const id = await actions.send('add', {})
  await expect.poll(() => peer.sync().snapshot(), patient).toBe('on the server')
  expect(actions.sync().snapshot()).toBe('saved here')
  await expect(actions.answer(id, { signal: AbortSignal.abort() })).rejects.toMatchObject({
    code: 'ERR_ABORTED'
  })
  const answer = actions.answer(id).catch((error: unknown) => error)
  await peer.stop()
  expect(await answer).toMatchObject({ code: 'ERR_CLOSED' })
})

test('a screen that draws the sync state at any moment hears when it is out of date', async () => {
  serve()
  const { actions } = await logIn('ada')
  const sync = actions.sync()
  // As React does: it reads the snapshot when it is told, and whenever it draws for another reason.
  let drawn = sync.snapshot()
  const draw = (): void => void (drawn = sync.snapshot())
  sync.subscribe(draw)
  const id = await actions.send('add', {})
  await actions.answer(id)
  // The answered action is being removed from the inbox, which is a write.
  for (let turn = 0; turn < 100 && sync.snapshot() !== 'saving'; turn++) await Promise.resolve()
  draw()
  expect(drawn).toBe('saving')
  await expect.poll(() => drawn, patient).toBe('on the server')
})

test('of two approvals one is refused, and stays listed until it is dismissed', async () => {
  serve()
  const users = await Promise.all(['ada', 'ben'].map(logIn))
  const reasons = await Promise.all(
    users.map(({ actions }) => reasonOf(actions, actions.send('approve', { id: 'taxi' })))
  )
  expect(reasons.filter(Boolean)).toEqual(['It is not open.'])
  expect(await total('approved')).toBe(1)
  const { actions } = users[reasons.indexOf('It is not open.')] ?? expect.unreachable()
  await actions.answer(await actions.send('add', {}))
  const { refused } = actions.live().snapshot()
  expect(refused).toMatchObject([{ name: 'approve', input: { id: 'taxi' }, code: 'rule' }])
  expect(actions.sync().snapshot()).toBe('refused')
  await actions.dismiss(refused[0]?.id ?? '')
  expect(actions.live().snapshot().refused).toEqual([])
})

test('a claim is free after its action was refused, and after it was released', async () => {
  serve()
  const { actions } = await logIn('ada')
  const refused = actions.send('approve', { id: 'taxi', isAllowed: false })
  const early = actions.send('reopen', await refused)
  const accepted = actions.send('approve', { id: 'taxi' })
  const sent = [
    refused,
    early,
    accepted,
    actions.send('approve', { id: 'taxi' }),
    actions.send('reopen', await accepted),
    actions.send('approve', { id: 'taxi' }),
    actions.send('reopen', await accepted)
  ]
  expect(await Promise.all(sent.map(each => reasonOf(actions, each)))).toEqual([
    'You may not.',
    'It is open.',
    undefined,
    'It is not open.',
    undefined,
    undefined,
    'It is open.'
  ])
})

test('a release without its holder fails, and so does a claim of the right to release', async () => {
  const input = z.null()
  const definitions = {
    cancel: defineAction({
      input,
      decide: (_input, { release }) => release('taxi', undefined as never),
      apply() {}
    }),
    block: defineAction({
      input,
      decide: (_, { claim }) => claim('@actions:release:0'),
      apply() {}
    })
  }
  serveActions(testing.server, definitions, { onError: each => failures.push(each) })
  for (const name of ['cancel', 'block'])
    await actionsOf(await testing.device({ user: name, grants: [] }), name).send(name, null)
  await expect
    .poll(
      () => Object.fromEntries(failures.map(({ action, error }) => [String(action?.name), error])),
      patient
    )
    .toMatchObject({ cancel: { code: 'ERR_OPTIONS' }, block: { code: 'ERR_OPTIONS' } })
})

test('a failing step is repeated with the same key, shows in the metrics, and holds up no other user', async () => {
  const server = serve()
  const [ada, ben] = [await logIn('ada'), await logIn('ben')]
  mailer.mockImplementation((_key, user) => user === 'ada' && Promise.reject(new Error('no mail')))
  const id = await ada.actions.send('approve', { id: 'taxi' })
  await ada.actions.send('add', {})
  await expect
    .poll(() => server.metrics()['actions.waiting'] === 2 && failures.length > 0, patient)
    .toBe(true)
  await ben.actions.answer(await ben.actions.send('approve', { id: 'hotel' }))
  expect(failures[0]).toMatchObject({
    stage: 'apply',
    action: { name: 'approve', user: 'ada', id }
  })
  expect(server.metricsText()).toMatch(/^dynamesh_actions_failing 1$/m)
  expect(server.metricsText()).toMatch(/^dynamesh_actions_errors_total\{stage="apply"\} [1-9]/m)
  expect(await total('sum')).toBeUndefined()
  mailer.mockImplementation(() => undefined)
  await ada.actions.answer(id)
  expect(new Set(mailer.mock.calls.map(([key]) => key)).size).toBe(2)
  expect(await total('approved')).toBe(2)
})

describe('bad input', () => {
  test('an input that does not fit is refused with the place and the fault', async () => {
    serve()
    const { actions } = await logIn('ada')
    expect((await actions.answer(await actions.send('add', { amount: -1 }))).refusal).toEqual({
      code: 'input',
      reason: expect.stringMatching(/^amount: Too small/)
    })
  })

  test('a page is told of a name that the back end does not know, until one knows it', async () => {
    serve()
    const actions = actionsOf(await testing.device({ user: 'ada' }), 'ada')
    const id = await actions.send('aprove', null)
    await expect
      .poll(() => actions.live().snapshot().error?.message, patient)
      .toContain('does not know the action "aprove"')
    const aprove = defineAction({ input: z.null(), decide: () => null, apply() {} })
    serveActions(testing.server, { aprove })
    expect(await actions.answer(id)).toEqual({ refusal: undefined })
    await expect.poll(() => actions.live().snapshot().error, patient).toBeUndefined()
  })

  test('send refuses what cannot be stored, and what has no room', async () => {
    const actions = actionsOf(await testing.device({ user: 'ada' }), 'ada')
    const codeOf = (name: string, input: unknown): Promise<unknown> =>
      actions.send(name, input).then(
        () => 'sent',
        (error: unknown) => (error as { code: string }).code
      )
    expect(await codeOf('', 1)).toBe('ERR_OPTIONS')
    expect(await codeOf('add', new Date())).toBe('ERR_VALUE_NOT_SERIALIZABLE')
    expect(await codeOf('add', 'x'.repeat(300_000))).toBe('ERR_VALUE_TOO_LARGE')
    const codes = await Promise.all(Array.from({ length: 1001 }, () => codeOf('add', 1)))
    expect([codes.lastIndexOf('sent'), codes.at(-1)]).toEqual([999, 'ERR_OVERLOADED'])
    expect(actions.live().snapshot().waiting).toHaveLength(1000)
  })

  test('wrong definitions, users and peer ids fail their calls', () => {
    const { server } = testing
    expect(() => serveActions(server, {})).toThrow('at least one action')
    expect(() => serveActions(server, { add: { decide() {}, apply() {} } } as never)).toThrow(
      '"add" needs a Standard Schema'
    )
    expect(() => actionGrants('', server.peerId)).toThrow('A user must be a text')
    expect(() => actionGrants('ada', 'x:y')).toThrow('no peer id')
  })
})

describe('a changed page', () => {
  const inboxOf = (sender: string) => [inboxList(inboxScopeOf(sender)), sender] as const

  test('can write no other inbox, no answer and no entry', async () => {
    const { peer } = await logIn('ada')
    const sender = `ada:${peer.peerId}`
    const keys = [
      inboxOf(`ben:${peer.peerId}`),
      [inboxOf(sender)[0], `${sender}:more`],
      [answersList(sender), 'any'],
      [begunList, `${sender}:any`],
      ['totals', 'sum']
    ] as const
    for (const key of keys)
      await expect(peer.put(key, null, '[]')).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
    const posing = actionsOf(peer, 'ben')
    await expect(posing.send('add', {})).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
    expect(posing.live().snapshot()).toMatchObject({
      waiting: [],
      error: { code: 'ERR_FORBIDDEN' }
    })
  })

  test('whose user has separators in the name is not taken for another user', async () => {
    serve()
    const { actions } = await logIn('ben:x/ü%41')
    await actions.answer(await actions.send('approve', { id: 'taxi' }))
    expect(mailer.mock.calls.map(([, user]) => user)).toEqual(['ben:x/ü%41'])
  })

  test('gets refusals for what it makes up, and the back end goes on', async () => {
    serve()
    const { peer, actions } = await logIn('eve')
    const ids = [1, 2, 3, 4, 5].map(at => newId(Date.now(), new Uint8Array(8).fill(at)))
    const parts = [
      '"name":7',
      '"name":"add","input":{"amount":1e999}',
      `"name":"add","input":${'['.repeat(20_000)}${']'.repeat(20_000)}`,
      `"name":"reopen","input":"${'x'.repeat(300_000)}"`,
      '"name":"add","input":{"amount":5}'
    ].map((part, at) => `{"id":"${ids[at]}","order":${at + 1},${part}}`)
    const answers = Promise.all(ids.map(id => actions.answer(id)))
    for (const text of ['no JSON', '{}', `[null,{"id":"../x","order":1},${parts.join()}]`])
      await peer.put(inboxOf(`eve:${peer.peerId}`), null, text)
    expect((await answers).map(({ refusal }) => refusal?.code)).toEqual([
      'input',
      'input',
      'input',
      'input',
      undefined
    ])
    expect([await total('sum'), failures]).toEqual([5, []])
  })
})
