/** Two apps of one origin, at `/shop/` and `/club/`, in one browser. */
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Account } from '../../../../src/app/session/app-server.ts'
import { LoginMemory } from '../../../../src/app/session/login-memory.ts'
import { storageOf } from '../../../../src/app/session/app-namespaces.ts'
import { isSigningOut } from '../../../../src/app/session/signing-out-cookie.ts'

const account = (cluster: string, authority: string) => ({ user: 'ada', cluster, authority })

function browser() {
  const [items, cookies] = [new Map<string, string>(), new Map<string, string>()]
  const databases = new Set<string>()
  vi.stubGlobal('location', new URL('https://example.com/shop/'))
  vi.stubGlobal('indexedDB', { databases: async () => [...databases].map(name => ({ name })) })
  vi.stubGlobal('localStorage', {
    getItem: (name: string) => items.get(name) ?? null,
    removeItem: (name: string) => items.delete(name),
    setItem: (name: string, text: string) => items.set(name, text)
  })
  vi.stubGlobal('document', {
    set cookie(line: string) {
      const [name = '', value = ''] = line.split(/[=;]/)
      if (line.endsWith('max-age=0')) cookies.delete(name)
      else cookies.set(name, value)
    }
  })
  onTestFinished(() => void vi.unstubAllGlobals())
  const memoryOf = (app: string) => new LoginMemory({ url: `/${app}/mesh/session` })
  /** Gives the name of the databases that the app opens. */
  const logIn = async (app: string, told: Account & { cluster: string }): Promise<string> => {
    memoryOf(app).write({ login: 'active', ...told })
    const storage = await storageOf(memoryOf(app).url, told.cluster, told)
    databases.add(`dynamesh:${storage}`)
    return storage
  }
  const request = (): Request => {
    const cookie = [...cookies].map(pair => pair.join('=')).join('; ')
    return new Request('https://example.com', { headers: { cookie } })
  }
  return { items, memoryOf, logIn, request }
}

test.each([
  ['shop', 'club', 'club-ada'],
  ['app', 'app', 'app-ada@/club/mesh/session']
])('the clusters %s and %s share no login, database or cookie', async (one, other, storage) => {
  const { memoryOf, logIn, request } = browser()
  const [shop, club] = [account(one, 'key of the shop'), account(other, 'key of the club')]
  expect([await logIn('shop', shop), await logIn('club', club)]).toEqual([`${one}-ada`, storage])
  expect([memoryOf('shop').read(), memoryOf('club').read()]).toMatchObject([shop, club])
  expect(memoryOf('blog').read()).toEqual({ login: 'signed out' })

  memoryOf('shop').write({ login: 'signing out', user: 'ada' })
  expect(await logIn('club', club)).toBe(storage)
  expect([shop, club].map(app => isSigningOut(request(), app, 'ada'))).toEqual([true, false])
  memoryOf('shop').write({ login: 'signed out' })
  expect(isSigningOut(request(), shop, 'ada')).toBe(false)
  expect([memoryOf('shop').isActive('ada'), memoryOf('club').isActive('ada')]).toEqual([
    false,
    true
  ])
  expect(await logIn('shop', shop)).toBe(`${one}-ada`)
})

test('each app finds its databases again after localStorage.clear()', async () => {
  const { items, logIn } = browser()
  const [shop, club] = [account('app', 'one'), account('app', 'other')]
  const names = [await logIn('shop', shop), await logIn('club', club)]
  items.clear()
  expect([await logIn('club', club), await logIn('shop', shop)]).toEqual(names.toReversed())
})

test('one app keeps its data at a new URL and with a new key, and leaves nothing after a sign-out', async () => {
  const { items, memoryOf, logIn } = browser()
  expect([
    await logIn('shop', account('app', 'key')),
    await logIn('store', account('app', 'key')),
    await logIn('store', account('app', 'new key'))
  ]).toEqual(['app-ada', 'app-ada', 'app-ada'])
  expect(new LoginMemory({ url: 'mesh/session/' }).isActive('ada')).toBe(true)
  memoryOf('store').write({ login: 'signed out' })
  expect([memoryOf('shop').isActive('ada'), items.size]).toEqual([false, 0])
})

test('what 0.5.0 has remembered opens, also after a neighbour has logged in', async () => {
  const { items, memoryOf, logIn } = browser()
  const club = account('club', 'key')
  items.set('dynamesh-session:', JSON.stringify({ login: 'active', ...club }))
  await logIn('shop', account('shop', 'other key'))
  memoryOf('shop').write({ login: 'signed out' })
  expect(memoryOf('shop').read()).toEqual({ login: 'signed out' })
  expect(memoryOf('club').read()).toEqual({ login: 'active', ...club })
  expect(await logIn('club', club)).toBe('club-ada')
})
