import { betterAuth } from 'better-auth'
import { admin, emailOTP, magicLink, phoneNumber } from 'better-auth/plugins'
import { expect, test } from 'vitest'
import { dynameshAdapter, strictPasswords } from '../../../../src/entry/better-auth.ts'
import { accountKeys, cookiesOf, password, quickOptions } from '../../../setup/app/accounts.ts'
import { startPeer } from '../../../setup/peers.ts'

const body = { name: 'Ada', email: 'ada@tasks.example', password }

async function app() {
  const [peer, tokens, beforeLogin] = [await startPeer(), [] as string[], [] as (() => unknown)[]]
  const { api, $context } = betterAuth({
    ...quickOptions,
    database: dynameshAdapter({ peer }),
    emailAndPassword: {
      ...quickOptions.emailAndPassword,
      sendResetPassword: async ({ token }) => void tokens.push(token)
    },
    user: { deleteUser: { enabled: true } },
    advanced: { database: { defaultFindManyLimit: 2 } },
    databaseHooks: {
      session: { create: { before: async () => void (await beforeLogin.pop()?.()) } }
    },
    plugins: [strictPasswords(), emailOTP({ async sendVerificationOTP() {} })]
  })
  const headers = cookiesOf(await api.signUpEmail({ body, returnHeaders: true }))
  return { api, $context, headers, tokens, beforeLogin, keys: () => accountKeys(peer) }
}

test('without the plugin too, a reset ends the earlier logins', async () => {
  const tokens: string[] = []
  const { api } = betterAuth({
    ...quickOptions,
    database: dynameshAdapter({ peer: await startPeer() }),
    emailAndPassword: {
      ...quickOptions.emailAndPassword,
      sendResetPassword: async ({ token }) => void tokens.push(token)
    }
  })
  const headers = cookiesOf(await api.signUpEmail({ body, returnHeaders: true }))
  await api.requestPasswordReset({ body })
  expect(await api.getSession({ headers })).not.toBeNull()
  await api.resetPassword({ body: { token: tokens.pop(), newPassword: 'black tea' } })
  expect(await api.getSession({ headers })).toBeNull()
})

test('a reset ends the older link and a login that is under way, and confirms the address', async () => {
  const { api, tokens, beforeLogin, keys } = await app()
  const reset = () => api.resetPassword({ body: { token: tokens.pop(), newPassword: 'black tea' } })
  while (tokens.length < 2) await api.requestPasswordReset({ body })
  beforeLogin.push(reset)
  await expect(api.signInEmail({ body })).rejects.toThrow('Invalid email or password')
  expect(await keys()).not.toHaveProperty('session')
  await expect(reset()).rejects.toThrow('Invalid token')
  const { user } = await api.signInEmail({ body: { ...body, password: 'black tea' } })
  expect(user.emailVerified).toBe(true)
})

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
        strictPasswords(),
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
  const { api, $context, headers, keys } = await app()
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

test('two requests for a mailed code at the same time both succeed', async () => {
  const { api } = await app()
  const ask = () => api.sendVerificationOTP({ body: { email: body.email, type: 'sign-in' } })
  expect(await Promise.all([ask(), ask()])).toEqual([{ success: true }, { success: true }])
})
