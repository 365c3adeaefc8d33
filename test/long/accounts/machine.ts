/** A server with a folder and Better Auth, which does what its parent asks. */
import { betterAuth } from 'better-auth'
import { dynameshAdapter } from '../../../src/entry/better-auth.ts'
import { createPeer } from '../../../src/entry/nodejs.ts'
import { quickOptions } from '../../setup/app/accounts.ts'

const [storage = '', ...join] = process.argv.slice(2)
const listen = ['/ip4/127.0.0.1/tcp/0']
const peer = await createPeer({ cluster: 'accounts', partitions: 16, storage, join, listen })
const { api, $context } = betterAuth({ ...quickOptions, database: dynameshAdapter({ peer }) })
const calls = {
  signUp: async (email: string, password: string) =>
    (await api.signUpEmail({ body: { name: 'User', email, password } })).user.id,
  logIn: async (email: string, password: string) =>
    (await api.signInEmail({ body: { email, password } })).user.id,
  users: async () => (await $context).adapter.count({ model: 'user' }),
  up: async () =>
    peer
      .members()
      .filter(
        ({ status, reachability }) => status === 'up' && /^(self|reachable)$/.test(reachability)
      ).length
}
process.on('message', ([name, ...all]: [keyof typeof calls, string, string]) => {
  void calls[name](...all)
    .catch(() => false)
    .then(result => process.send?.(result))
})
process.on('disconnect', () => process.exit())
process.send?.(peer.status().addresses[0])
