import { betterAuth } from 'better-auth'
import { emailOTP } from 'better-auth/plugins'
import { expect, test } from 'vitest'
import { dynameshAdapter, strictPasswords } from '../../../src/entry/better-auth.ts'
import { accountKeys, cookiesOf, password, quickOptions } from '../../setup/accounts.ts'
import { startPeer } from '../../setup/peers.ts'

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
