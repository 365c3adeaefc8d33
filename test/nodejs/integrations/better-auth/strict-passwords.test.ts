import { betterAuth, type BetterAuthOptions } from 'better-auth'
import { admin, emailOTP, magicLink, phoneNumber } from 'better-auth/plugins'
import { expect, test } from 'vitest'
import { dynameshAdapter, strictPasswords } from '../../../../src/entry/better-auth.ts'
import { accountKeys, cookiesOf, password, quickOptions } from '../../../setup/app/accounts.ts'
import { startPeer } from '../../../setup/peers.ts'

const body = { name: 'Ada', email: 'ada@tasks.example', password }
const keepingLogins = { enabled: true, revokeSessionsOnPasswordReset: false }

async function app({ emailAndPassword, plugins = [], ...options }: BetterAuthOptions = {}) {
  const [peer, tokens, beforeLogin] = [await startPeer(), [] as string[], [] as (() => unknown)[]]
  const { api, $context } = betterAuth({
    ...quickOptions,
    ...options,
    database: dynameshAdapter({ peer }),
    emailAndPassword: {
      ...quickOptions.emailAndPassword,
      ...emailAndPassword,
      sendResetPassword: async ({ token }) => void tokens.push(token)
    },
    user: { deleteUser: { enabled: true } },
    advanced: { database: { defaultFindManyLimit: 2 } },
    databaseHooks: {
      session: { create: { before: async () => void (await beforeLogin.pop()?.()) } }
    },
    plugins: [emailOTP({ async sendVerificationOTP() {} }), ...plugins]
  })
  const headers = cookiesOf(await api.signUpEmail({ body, returnHeaders: true }))
  return { api, $context, headers, tokens, beforeLogin, keys: () => accountKeys(peer) }
}

function secondaryStorage(): NonNullable<BetterAuthOptions['secondaryStorage']> {
  const values = new Map<string, string>()
  return {
    get: key => values.get(key) ?? null,
    set: (key, value) => void values.set(key, value),
    delete: key => void values.delete(key),
    getAndDelete(key) {
      const value = values.get(key) ?? null
      values.delete(key)
      return value
    },
    increment(key) {
      values.set(key, String(Number(values.get(key) ?? 0) + 1))
      return Number(values.get(key))
    }
  }
}

test.each([
  ['by default', {}, false],
  ['that are in a secondary storage', { secondaryStorage: secondaryStorage() }, false],
  ['unless the app keeps them', { emailAndPassword: keepingLogins }, true]
])('a reset ends the earlier logins %s', async (_, options, isKept) => {
  const { api, headers, tokens } = await app(options)
  await api.revokeOtherSessions({ headers })
  await api.requestPasswordReset({ body })
  expect(await api.getSession({ headers })).not.toBeNull()
  await api.resetPassword({ body: { token: tokens.pop(), newPassword: 'black tea' } })
  expect((await api.getSession({ headers })) !== null).toBe(isKept)
})

test.each([false, true])(
  'a reset ends the older link and a login that is under way (strict: %s)',
  async isStrict => {
    const { api, tokens, beforeLogin, keys } = await app({
      plugins: isStrict ? [strictPasswords()] : []
    })
    const reset = () =>
      api.resetPassword({ body: { token: tokens.pop(), newPassword: 'black tea' } })
    while (tokens.length < 2) await api.requestPasswordReset({ body })
    beforeLogin.push(reset)
    await expect(api.signInEmail({ body })).rejects.toThrow('Invalid email or password')
    expect(await keys()).not.toHaveProperty('session')
    await expect(reset()).rejects.toThrow('Invalid token')
    const { user } = await api.signInEmail({ body: { ...body, password: 'black tea' } })
    // Only the plugin lets a reset confirm the address.
    expect(user.emailVerified).toBe(isStrict)
  }
)

test.each(['link', 'mail', 'phone', 'admin'] as const)(
  'a reset by %s ends her logins, links and codes, and those of nobody else',
  async way => {
    const [peer, sent] = [await startPeer(), new Map<string, string>()]
    const { api, $context } = betterAuth({
      ...quickOptions,
      database: dynameshAdapter({ peer }),
      emailAndPassword: {
        ...quickOptions.emailAndPassword,
        sendResetPassword: async ({ token }) => void sent.set('link', token)
      },
      plugins: [
        admin({ defaultRole: 'admin' }),
        magicLink({ sendMagicLink() {} }),
        emailOTP({ sendVerificationOTP: async ({ otp }) => void sent.set('mail', otp) }),
        phoneNumber({
          sendOTP() {},
          sendPasswordResetOTP: ({ code }) => void sent.set('phone', code)
        })
      ]
    })
    const [{ email }, ben, phone] = [
      body,
      { ...body, email: 'ben@tasks.example' },
      { phoneNumber: '+15550100' }
    ]
    const { user } = await api.signUpEmail({ body })
    const headers = cookiesOf(await api.signUpEmail({ body: ben, returnHeaders: true }))
    await (await $context).internalAdapter.updateUser(user.id, phone)
    for (const typed of [email.toUpperCase(), ben.email])
      await api.signInMagicLink({ body: { email: typed }, headers })
    await api.sendVerificationOTP({ body: { email, type: 'sign-in' } })
    await api.sendPhoneNumberOTP({ body: phone })
    await api.requestPasswordReset({ body })
    await api.requestPasswordResetEmailOTP({ body })
    await api.requestPasswordResetPhoneNumber({ body: phone })
    const newPassword = 'black tea'
    const reset = {
      link: (token: string) => api.resetPassword({ body: { token, newPassword } }),
      mail: (otp: string) =>
        api.resetPasswordEmailOTP({ body: { email, otp, password: newPassword } }),
      phone: (otp: string) =>
        api.resetPasswordPhoneNumber({ body: { ...phone, otp, newPassword } }),
      admin: (cookie: string) =>
        api.setUserPassword({ body: { userId: user.id, newPassword }, headers: { cookie } })
    }[way]
    await expect(reset('wrong')).rejects.toMatchObject({ name: 'APIError' })
    expect(await accountKeys(peer)).toMatchObject({ session: 2, verification: 7 })
    await reset(sent.get(way) ?? headers.get('cookie') ?? '')
    expect(await accountKeys(peer)).toMatchObject({ session: 1, verification: 1 })
    expect((await api.getSession({ headers }))?.user.email).toBe(ben.email)
  }
)

test('all other logins end, also beyond one page of them', async () => {
  const { api, headers, keys } = await app()
  for (let count = 0; count < 4; count++) await api.signInEmail({ body })
  await api.revokeOtherSessions({ headers })
  expect([await keys(), await api.getSession({ headers })]).toMatchObject([
    { session: 1 },
    { user: { name: 'Ada' } }
  ])
})

test('a deletion needs the password, and no row can be added for the user afterwards', async () => {
  const { api, $context, headers, keys } = await app({ plugins: [strictPasswords()] })
  const userId = (await api.getSession({ headers }))?.user.id ?? ''
  await expect(api.deleteUser({ headers, body: {} })).rejects.toThrow('Invalid password')
  await api.deleteUser({ headers, body: { password } })
  const linking = (await $context).internalAdapter.linkAccount({
    userId,
    providerId: 'github',
    accountId: '17'
  })
  await expect(linking).rejects.toMatchObject({ code: 'ERR_NOT_FOUND' })
  expect(await keys()).toEqual({})
})

test('without the plugin, a fresh login may delete its account, as Better Auth says', async () => {
  const { api, headers, keys } = await app()
  await api.deleteUser({ headers, body: {} })
  expect(await keys()).toEqual({})
})

test('two requests for a mailed code at the same time both succeed', async () => {
  const { api } = await app()
  const ask = () => api.sendVerificationOTP({ body: { email: body.email, type: 'sign-in' } })
  expect(await Promise.all([ask(), ask()])).toEqual([{ success: true }, { success: true }])
})
