import { join } from 'node:path'
import { afterEach, describe, expect, test } from 'vitest'
import {
  createPeer,
  createSecret,
  type Peer,
  type PeerOptions
} from '../../../../src/entry/nodejs.ts'
import { secretProblem } from '../../../../src/store/engine/input/secret.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'

const [secret, newSecret] = [createSecret(), createSecret()]
const listen = ['/ip4/127.0.0.1/tcp/0']
let peers: Peer[] = []
afterEach(async () => {
  await Promise.all(peers.map(peer => peer.stop()))
  peers = []
})

async function start(options: Partial<PeerOptions> = {}): Promise<Peer> {
  const peer = await createPeer({ cluster: 'shop', storage: 'memory', listen, ...options })
  peers.push(peer)
  return peer
}

/** The refusal that `peer` reports next. */
function refusal(peer: Peer): Promise<string> {
  return new Promise(resolve =>
    peer.addEventListener(
      'peer:refused',
      ({ detail }) => resolve(`${detail.code} ${detail.message}`),
      { once: true }
    )
  )
}

const addresses = (peer: Peer): readonly string[] => peer.status().addresses

describe('a cluster with a secret', () => {
  test('admits a peer that knows it', async () => {
    const ada = await start({ secret })
    const ben = await start({ secret, join: addresses(ada) })
    await ben.put('list', null, 'milk', { w: 2 })
    expect((await ada.get('list', { r: 2 })).texts).toEqual(['milk'])
  })

  test.each([
    ['knows another one', { secret: newSecret }, /another secret/],
    ['knows none', {}, /secret/],
    ['means another cluster', { secret, cluster: 'store' }, /another cluster name/]
  ])(
    'refuses a peer that %s, and stores nothing about that peer',
    async (_who, options, reason) => {
      const ada = await start({ secret })
      const refused = refusal(ada)
      const stranger = await start({ ...options })
      stranger.join(addresses(ada))
      expect(await refused).toMatch(/^ERR_NOT_ADMITTED/)
      expect(await refused).toMatch(reason)
      expect(ada.members().map(({ peerId }) => peerId)).toEqual([ada.peerId])
      expect(stranger.members().map(({ peerId }) => peerId)).toEqual([stranger.peerId])
    }
  )

  test('rotates the secret while it runs: a peer that knows both secrets accepts both', async () => {
    const ada = await start({ secret })
    const ben = await start({ secret: [newSecret, secret], join: addresses(ada) })
    const { context } = await ada.put('list', null, 'milk', { w: 2 })
    const cyd = await start({ secret: newSecret, join: addresses(ben) })
    await ben.put('list', context, 'milk and eggs', { w: 2 })
    expect((await cyd.get('list', { r: 2 })).texts).toEqual(['milk and eggs'])
  })
})

describe('a peer that nobody lets in', () => {
  const ways: readonly (readonly [
    how: string,
    theirs: Partial<PeerOptions>,
    ours: Partial<PeerOptions>,
    why: RegExp
  ])[] = [
    [
      'has no secret where the others have one',
      { secret },
      {},
      /has a secret, and none was given here/
    ],
    [
      'has another secret',
      { secret },
      { secret: newSecret },
      /it has none, or another one, or its cluster is not called/
    ],
    ['has a secret where the others have none', {}, { secret }, /it has none, or another one/],
    [
      'has the secret that was replaced',
      { secret: newSecret },
      { secret: [secret] },
      /it has none, or another one, or its cluster is not called/
    ]
  ]

  test.each(ways)(
    'does not start when it is new and %s, and can be corrected in the same folder',
    async (_how, theirs, ours, why) => {
      const ada = await start(theirs)
      const storage = await temporaryFolder()
      const error = await start({
        ...ours,
        storage,
        join: addresses(ada),
        timeoutMs: 600_000
      }).then(
        () => undefined,
        (reason: unknown) => reason
      )
      expect(error).toMatchObject({ code: 'ERR_NOT_ADMITTED', details: { peer: ada.peerId } })
      expect((error as Error).message).toContain(ada.peerId)
      expect((error as Error).message).toMatch(why)
      const corrected = await start({ ...theirs, storage, join: addresses(ada) })
      expect(corrected.status()).toMatchObject({ refusal: undefined, members: 2 })
    }
  )

  test('starts when another peer lets it in', async () => {
    const [ada, ben] = [await start({ secret: newSecret }), await start({ secret })]
    const cyd = await start({ secret, join: [ada, ben].flatMap(addresses) })
    expect(cyd.status().refusal).toBeUndefined()
    expect(cyd.members()).toHaveLength(2)
  })

  test.each(ways)(
    'starts with its data when it was a member and %s, and says why it is alone',
    async (_how, theirs, ours, why) => {
      const storage = await temporaryFolder()
      const first = await start({ ...ours })
      const ben = await start({ ...ours, storage, join: addresses(first) })
      await ben.put('list', null, 'milk', { w: 2 })
      await Promise.all([first.stop(), ben.stop()])
      const ada = await start(theirs)
      const again = await start({ ...ours, storage, join: addresses(ada) })
      await until(() => again.status().refusal !== undefined)
      expect(again.status()).toMatchObject({
        state: 'isolated',
        refusal: { peer: ada.peerId, code: 'ERR_NOT_ADMITTED' }
      })
      expect(again.status().refusal?.message).toMatch(why)
      expect((await again.get('list')).texts).toEqual(['milk'])
    }
  )

  test('says why it is alone when it keeps running while the others start again with another secret', async () => {
    const storage = await temporaryFolder()
    const before = await start({ secret, storage })
    const ben = await start({ secret, join: addresses(before) })
    await before.stop()
    const ada = await start({ secret: newSecret, storage, join: addresses(ben) })
    await until(() => ben.status().refusal !== undefined)
    expect(ben.status()).toMatchObject({
      state: 'isolated',
      refusal: { peer: ada.peerId, code: 'ERR_NOT_ADMITTED' }
    })
  })

  test('emits join:refused, and the refusing peer emits peer:refused', async () => {
    const [ada, ben] = [await start({ secret }), await start()]
    const told: string[] = []
    for (const name of ['join:refused', 'peer:refused'] as const) {
      ada.addEventListener(name, ({ detail }) =>
        told.push(`ada ${name} ${detail.peer === ben.peerId}`)
      )
      ben.addEventListener(name, ({ detail }) =>
        told.push(`ben ${name} ${detail.peer === ada.peerId}`)
      )
    }
    ben.join(addresses(ada))
    await until(() => told.length === 2)
    expect(told.toSorted()).toEqual(['ada peer:refused true', 'ben join:refused true'])
    expect(ada.status().refusal).toBeUndefined()
  })
})

describe('a cluster whose peers all restart with only a new secret', () => {
  test('has the same members and data', async () => {
    const folder = await temporaryFolder()
    const names = ['ada', 'ben', 'cyd']
    const run = async (options: Partial<PeerOptions>): Promise<readonly Peer[]> => {
      const started: Peer[] = []
      for (const name of names)
        started.push(
          await start({
            storage: join(folder, name),
            ...options,
            join: started.flatMap(peer => peer.status().addresses)
          })
        )
      return started
    }
    const isUp = (peer: Peer): boolean =>
      peer.members().filter(({ status }) => status === 'up').length === names.length
    const before = await run({ secret })
    await until(() => before.every(isUp))
    await before[0]?.put('list', null, 'milk', { w: 3 })
    const digest = before[0]?.ring().digest
    await Promise.all(before.map(peer => peer.stop()))
    const after = await run({ secret: newSecret })
    expect(after.map(peer => peer.ring().digest)).toEqual(names.map(() => digest))
    for (const peer of after) expect((await peer.get('list', { r: 3 })).texts).toEqual(['milk'])
  })

  test('is not opened without a secret by mistake', async () => {
    const folder = await temporaryFolder()
    await (await start({ storage: folder, secret })).stop()
    await expect(start({ storage: folder })).rejects.toMatchObject({ code: 'ERR_SECRET_REQUIRED' })
    expect((await start({ storage: folder, open: true })).status().state).toBe('up')
  })
})

describe('a cluster without a secret', () => {
  test('listens on this machine only', async () => {
    const peer = await createPeer({ cluster: 'shop', storage: 'memory' })
    peers.push(peer)
    expect(addresses(peer).length).toBeGreaterThan(0)
    expect(addresses(peer).filter(address => !address.startsWith('/ip4/127.0.0.1/'))).toEqual([])
  })

  test.each([{ listen: ['/ip4/0.0.0.0/tcp/0'] }, { join: ['/dns4/edge.example/tcp/443/wss'] }])(
    'refuses %o and lists the alternatives, unless it is open',
    async options => {
      await expect(start(options)).rejects.toMatchObject({
        code: 'ERR_SECRET_REQUIRED',
        message: expect.stringMatching(/secret.*open: true/) as string
      })
      await start({ ...options, open: true, timeoutMs: 1 })
    }
  )

  test('refuses a later address beyond this machine, too', async () => {
    const peer = await start()
    expect(() => peer.join(['/ip4/10.0.0.7/tcp/4001'])).toThrow(
      expect.objectContaining({ code: 'ERR_SECRET_REQUIRED' })
    )
  })
})

describe('a secret', () => {
  test('that is generated is strong, and different each time', () => {
    expect(createSecret()).toMatch(/^([2-9a-z]{5}-){4}[2-9a-z]{5}$/)
    expect(new Set(Array.from({ length: 100 }, createSecret)).size).toBe(100)
    for (let i = 0; i < 1000; i++) expect(secretProblem(createSecret())).toBeUndefined()
  })

  test.each([
    '',
    'hunter2',
    'password',
    'a'.repeat(100),
    'abc'.repeat(40),
    '0123456789'.repeat(5),
    'abcdefghijklmnopqrstuvwxyz',
    'qwertyuiopasdfghjklzxcvbnm',
    'MNBVCXYLKJHGFDSAPOIUZTREWQ',
    '1qaz2wsx3edc4rfv5tgb6yhn',
    'change-me-in-production',
    'CHANGE_ME_IN_PRODUCTION',
    'correct horse battery staple',
    'MySuperSecretPassword1!',
    'two\nlines'
  ])('like %j is refused, and not quoted', async weak => {
    const refused = await start({ secret: weak }).then(
      () => undefined,
      (error: unknown) => error as Error & { code: string }
    )
    expect(refused?.code).toBe('ERR_SECRET_WEAK')
    if (weak !== '') expect(refused?.message).not.toContain(weak)
  })

  test.each([
    'paper-tiger-makes-seven-cakes',
    '45aa10ef77cb3290dd65bc88fe2143a7',
    'KyfoQabzeWuxhiJopveMaw=='
  ])('like %s, which looks regular by chance, is accepted', strong =>
    expect(secretProblem(strong)).toBeUndefined()
  )

  test('of random digits and letters, or of several words, is accepted', () => {
    for (const strong of [
      '9f86d081884c7d659a2feaa0c55ad015',
      '7 amber horses CARRY battery staples',
      crypto.randomUUID()
    ])
      expect(secretProblem(strong)).toBeUndefined()
  })
})
