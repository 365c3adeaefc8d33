/** Logins with Better Auth and its plugins, on two machines of three servers. */
import { passkey } from '@better-auth/passkey'
import { betterAuth } from 'better-auth'
import { symmetricDecrypt } from 'better-auth/crypto'
import { admin, emailOTP, magicLink, organization, twoFactor, username } from 'better-auth/plugins'
import { expect, test, vi } from 'vitest'
import { dynameshAdapter } from '../../../../src/entry/better-auth.ts'
import type { Peer } from '../../../../src/entry/nodejs.ts'
import { accountKeys, cookiesOf, password, quickOptions } from '../../../setup/app/accounts.ts'
import { patienceMs } from '../../../setup/patience.ts'
import { startCluster } from '../../../setup/peers.ts'
import { authenticator } from './authenticator.ts'

const ada = { name: 'Ada', email: 'ada@tasks.example', password }
const returnHeaders = true

async function machines() {
  const peers = await startCluster(3, { partitions: 16, timeoutMs: patienceMs })
  const [sent, renewed] = [[] as string[], [] as string[]]
  const open = (peer: Peer) =>
    betterAuth({
      ...quickOptions,
      database: dynameshAdapter({ peer, renew: async user => void renewed.push(user) }),
      plugins: [
        passkey(),
        twoFactor(),
        username(),
        admin(),
        organization(),
        magicLink({ sendMagicLink: ({ token }) => void sent.push(token) }),
        emailOTP({ sendVerificationOTP: async ({ otp }) => void sent.push(otp) })
      ]
    })
  const [one, two] = [open(peers[0] as Peer), open(peers[1] as Peer)]
  const { adapter, internalAdapter, tables } = await one.$context
  // The first use of a table reads it once, to build its indexes.
  for (const model of Object.keys(tables))
    await adapter.delete({
      model,
      where: [{ field: 'id', value: (await adapter.create({ model, data: {} }))['id'] as string }]
    })
  renewed.length = 0
  const ranges = peers.map(peer => vi.spyOn(peer, 'range'))
  const signedUp = await one.api.signUpEmail({ body: ada, returnHeaders })
  const { id } = signedUp.response.user
  return {
    one: one.api,
    two: two.api,
    adapter,
    internalAdapter,
    sent,
    renewed,
    id,
    headers: cookiesOf(signedUp),
    userAfter: async (answer: { headers: Headers }) =>
      (await one.api.getSession({ headers: cookiesOf(answer) }))?.user.id,
    scans: () =>
      ranges
        .flatMap(({ mock }) => mock.calls)
        .map(([list]) => list as string)
        .filter(list => /^@accounts:main:\w+$/.test(list)),
    keys: () => accountKeys(peers[0] as Peer)
  }
}

const winners = async (calls: readonly Promise<unknown>[]) =>
  (await Promise.allSettled(calls)).filter(({ status }) => status === 'fulfilled').length

test('a login of one machine counts on the other, ends on both, and leaves no key', async () => {
  const { one, two, id, renewed, userAfter, scans, keys } = await machines()
  const before = await keys()
  const answer = await two.signInEmail({ body: ada, returnHeaders })
  expect(await userAfter(answer)).toBe(id)
  await two.signOut({ headers: cookiesOf(answer) })
  expect([await userAfter(answer), renewed]).toEqual([undefined, [id]])
  await expect(one.signInEmail({ body: { ...ada, password: 'black tea' } })).rejects.toThrow(
    'Invalid'
  )
  expect([scans(), await keys()]).toEqual([[], before])
})

test('of eight sign-ups with one address, one wins, and the others are told so', async () => {
  const { one, two, keys } = await machines()
  const body = { ...ada, email: 'ben@tasks.example' }
  const answers = await Promise.all(
    [one, two, one, two, one, two, one, two].map(api => api.signUpEmail({ body, asResponse: true }))
  )
  expect(answers.map(({ status }) => status).sort((a, b) => a - b)).toEqual([
    200,
    ...Array<number>(7).fill(422)
  ])
  expect(await keys()).toMatchObject({ 'user:by:email': 2, account: 2, session: 2 })
})

test('a magic link and a mailed code work once, if both machines get them at the same time', async () => {
  const { one, two, sent, scans, keys } = await machines()
  const headers = new Headers()
  await one.signInMagicLink({ body: { email: 'ben@tasks.example' }, headers })
  await one.sendVerificationOTP({ body: { email: 'cleo@tasks.example', type: 'sign-in' } })
  const [token = '', otp = ''] = sent
  expect(
    await winners([one, two].map(api => api.magicLinkVerify({ query: { token }, headers })))
  ).toBe(1)
  const body = { email: 'cleo@tasks.example', otp }
  expect(await winners([one, two].map(api => api.signInEmailOTP({ body })))).toBe(1)
  expect(scans()).toEqual([])
  expect(await keys()).not.toHaveProperty('verification:by:identifier')
})

test('a passkey logs in on the other machine, and goes with its user', async () => {
  const { one, two, id, headers, internalAdapter, userAfter, scans, keys } = await machines()
  const key = authenticator(quickOptions.baseURL)
  const offer = await one.generatePasskeyRegistrationOptions({ headers, returnHeaders })
  headers.set('cookie', `${headers.get('cookie')}; ${cookiesOf(offer).get('cookie')}`)
  await two.verifyPasskeyRegistration({ headers, body: { response: key.create(offer.response) } })
  const challenge = await two.generatePasskeyAuthenticationOptions({
    headers: new Headers(),
    returnHeaders
  })
  const proof = { headers: cookiesOf(challenge), body: { response: key.get(challenge.response) } }
  expect(await userAfter(await one.verifyPasskeyAuthentication({ ...proof, returnHeaders }))).toBe(
    id
  )
  await expect(two.verifyPasskeyAuthentication(proof)).rejects.toThrow(/challenge/i)
  await internalAdapter.deleteUser(id)
  expect([scans(), await keys()]).toEqual([[], {}])
})

test('a second factor is asked for on the other machine, and a backup code works once', async () => {
  const { one, two, id, headers, adapter, internalAdapter, userAfter, scans, keys } =
    await machines()
  const enabled = await one.enableTwoFactor({ headers, body: { password } })
  const stored = await adapter.findOne<{ secret: string }>({
    model: 'twoFactor',
    where: [{ field: 'userId', value: id }]
  })
  const secret = await symmetricDecrypt({ key: quickOptions.secret, data: stored?.secret ?? '' })
  await two.verifyTOTP({ headers, body: await one.generateTOTP({ body: { secret } }) })
  const body = { code: (enabled as { backupCodes: string[] }).backupCodes[0] ?? '' }
  const logins = [one, two].map(async api => {
    const half = await api.signInEmail({ body: ada, returnHeaders })
    expect(await userAfter(half)).toBeUndefined()
    expect(
      await userAfter(await api.verifyBackupCode({ headers: cookiesOf(half), body, returnHeaders }))
    ).toBe(id)
  })
  expect(await winners(logins)).toBe(1)
  await internalAdapter.deleteUser(id)
  expect(scans()).toEqual([])
  // The challenge of the login that has failed expires by itself.
  expect(Object.keys(await keys()).filter(list => !list.startsWith('verification'))).toEqual([])
})

test('a username is given once, an organization is founded, and an admin lists and bans users', async () => {
  const { one, two, id, headers, internalAdapter, renewed, scans } = await machines()
  const claims = [one, two].map((api, at) =>
    api.signUpEmail({
      body: { ...ada, name: 'Ben', email: `${at}@tasks.example`, username: 'ben' }
    })
  )
  expect(await winners(claims)).toBe(1)
  const ben = (await two.signInUsername({ body: { username: 'ben', password } })).user
  await one.createOrganization({ headers, body: { name: 'Flat', slug: 'flat' } })
  expect(await two.listOrganizations({ headers })).toMatchObject([{ slug: 'flat' }])
  await internalAdapter.updateUser(id, { role: 'admin' })
  await one.banUser({ headers, body: { userId: ben.id } })
  expect([new Set(renewed), scans()]).toEqual([new Set([ben.id]), []])
  const listed = await two.listUsers({ headers, query: { sortBy: 'name', sortDirection: 'desc' } })
  expect(listed).toMatchObject({
    total: 2,
    users: [{ name: 'Ben', banned: true }, { name: 'Ada' }]
  })
  expect(scans()).toContain('@accounts:main:user')
})

test("a provider's account is found without a scan, and a changed address is free again", async () => {
  const { two, id, internalAdapter, scans, keys } = await machines()
  const account = { providerId: 'github', accountId: '17' }
  const { user } = await internalAdapter.createOAuthUser(
    { name: 'Ben', email: 'ben@tasks.example', emailVerified: true },
    account
  )
  expect(await internalAdapter.findAccountOwnerByKey(account)).toMatchObject({
    user: { id: user.id }
  })
  await expect(internalAdapter.updateUser(id, { email: user.email })).rejects.toMatchObject({
    code: 'ERR_CONFLICT'
  })
  await internalAdapter.updateUser(id, { email: 'lovelace@tasks.example' })
  await two.signUpEmail({ body: ada })
  expect([scans(), await keys()]).toMatchObject([[], { user: 3, 'user:by:email': 3 }])
})
