/** The accounts together with the rest of an app: its pages, its disk, its backup and its commands. */
import { readFile, writeFile } from 'node:fs/promises'
import type { IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { Readable } from 'node:stream'
import { betterAuth, type BetterAuthOptions } from 'better-auth'
import { getMigrations } from 'better-auth/db/migration'
import { expect, onTestFinished, test, vi } from 'vitest'
import { controlClient } from '../../../../src/cli/access/control/client.ts'
import { consoleAnswer } from '../../../../src/cli/console/routes.ts'
import { named } from '../../../../src/cli/console/store.ts'
import { dynameshAdapter, type AccountsServer } from '../../../../src/entry/better-auth.ts'
import { hooksOf } from '../../../../src/store/extension/hooks.ts'
import { accountKeys, cookiesOf, password, quickOptions } from '../../../setup/app/accounts.ts'
import { errorOf, temporaryFolder } from '../../../setup/peers.ts'
import { runCommand } from '../../../setup/processes/test-terminal.ts'
import { backEnd, browserAt, cluster, listening } from '../../app/server/app.ts'

const bodyOf = (name: string) => ({ name, email: `${name}@tasks.example`, password })
const authOn = (mesh: AccountsServer, options: BetterAuthOptions = {}) =>
  betterAuth({ ...quickOptions, database: dynameshAdapter(mesh), ...options })

async function app(options: Parameters<typeof backEnd>[0] = {}) {
  const { mesh, data } = await backEnd(options)
  const { api, $context } = authOn(mesh)
  const erase = async (user: string): Promise<void> =>
    (await $context).internalAdapter.deleteUser(user)
  return {
    mesh,
    data,
    api,
    erase,
    signUp: async (name: string) => (await api.signUpEmail({ body: bodyOf(name) })).user.id,
    logIn: async (name: string, typed = password) =>
      cookiesOf(
        await api.signInEmail({ body: { ...bodyOf(name), password: typed }, returnHeaders: true })
      ),
    command: (...words: string[]) => runCommand([...words, '--data', data])
  }
}

test(
  'a sign-up that is cut off at any write leaves a whole account or a free address',
  { timeout: 180_000 },
  async () => {
    const { mesh, signUp, logIn, erase, api } = await app()
    await erase(await signUp('first'))
    const outcomes = new Set<string>()
    for (let writes = 0; !outcomes.has('done'); writes++) {
      const cut = Promise.withResolvers<string>()
      let left = writes
      // From that write on, its process is as good as dead.
      const peer = new Proxy(mesh.peer, {
        get:
          (real, name: 'put') =>
          (...all: Parameters<typeof real.put>) =>
            /put|delete/.test(name) && left-- <= 0
              ? new Promise(() => cut.resolve('cut'))
              : real[name](...all)
      })
      const name = `user${writes}`
      outcomes.add(
        await Promise.race([
          cut.promise,
          authOn({ peer })
            .api.signUpEmail({ body: bodyOf(name) })
            .then(() => 'done')
        ])
      )
      outcomes.add(
        await signUp(name).then(
          () => 'free',
          () => 'whole'
        )
      )
      expect((await api.getSession({ headers: await logIn(name) }))?.user.name).toBe(name)
    }
    expect([...outcomes].sort()).toEqual(['cut', 'done', 'free', 'whole'])
  }
)

test('a login that nobody ends expires with its index entries, also after it was extended', async () => {
  const { mesh, api } = await app()
  const { token } = await api.signUpEmail({ body: bodyOf('ada') })
  const expiresAt = new Date(Date.now() + 30 * 86_400_000)
  await (await authOn(mesh).$context).internalAdapter.updateSession(token ?? '', { expiresAt })
  for (const list of ['session', 'session:by:token', 'session:by:userId'])
    expect((await mesh.peer.range(`@accounts:main:${list}`)).entries).toMatchObject([
      { siblings: [{ expiresAt: expiresAt.getTime() + 600_000 }] }
    ])
})

test("an erasure takes the user's account along, after the app's onErase has seen it", async () => {
  const seen = new Set<string | undefined>()
  const { mesh, signUp, logIn, api } = await app({
    async onErase(user) {
      const { internalAdapter } = await authOn(mesh).$context
      seen.add((await internalAdapter.findUserById(user))?.email)
    }
  })
  await signUp('ada')
  const withoutBen = await accountKeys(mesh.peer)
  const [ben, headers] = [await signUp('ben'), await logIn('ben')]
  await mesh.users.erase(ben, { dryRun: true })
  expect((await api.getSession({ headers }))?.user.id).toBe(ben)
  await mesh.users.erase(ben)
  expect(await accountKeys(mesh.peer)).toEqual(withoutBen)
  expect([...seen]).toEqual(['ben@tasks.example'])
  await logIn('ada')
})

test('a full server takes logins and erasures, and no sign-up', async () => {
  const { mesh, api, signUp, logIn, erase } = await app({ peer: { storageBytesMax: 1_048_576 } })
  const ada = await signUp('ada')
  const untilFull = (work: (at: number) => Promise<unknown>) =>
    errorOf(async () => {
      for (let at = 0; ; at++) await work(at)
    })
  for (const bytes of [50_000, 1000, 1])
    await untilFull(at => mesh.peer.put(`${bytes}/${at}`, null, 'x'.repeat(bytes)))
  const headers = await logIn('ada')
  expect((await api.getSession({ headers }))?.user.id).toBe(ada)
  await errorOf(() => signUp('ben'))
  for (const bytes of [20_000, 1000, 1])
    await untilFull(() =>
      api.signInEmail({ body: bodyOf('ada'), headers: { 'user-agent': 'x'.repeat(bytes) } })
    )
  await api.signOut({ headers })
  expect(await api.getSession({ headers })).toBeNull()
  await erase(ada)
  expect(await accountKeys(mesh.peer)).toEqual({})
})

test('a sign-up and a sign-out wait for the backup, and a login does not', async () => {
  const { mesh, api, signUp, logIn } = await app()
  const seen: unknown[] = []
  hooksOf(mesh.peer).awaitBackup = async () =>
    void seen.push((await accountKeys(mesh.peer))['session'])
  await signUp('ada')
  await logIn('ada')
  await api.signOut({ headers: await logIn('ada') })
  expect(seen).toEqual([1, 2])
})

test('a new index finds older rows, and those of a server that does not know it yet', async () => {
  const { mesh } = await app()
  const open = async (index: boolean) =>
    (
      await authOn(mesh, { user: { additionalFields: { town: { type: 'string', index } } } })
        .$context
    ).adapter
  const [older, newer] = [await open(false), await open(true)]
  const count = () => newer.count({ model: 'user', where: [{ field: 'town', value: 'Ulm' }] })
  await older.create({ model: 'user', data: { ...bodyOf('ada'), town: 'Ulm' } })
  expect(await count()).toBe(1)
  await older.create({ model: 'user', data: { ...bodyOf('ben'), town: 'Ulm' } })
  const range = vi.spyOn(mesh.peer, 'range')
  expect([await count(), range.mock.calls.map(([list]) => list)]).toEqual([
    2,
    ['@accounts:main:user:by:town']
  ])
})

test('a page that may read and write everything reaches no account', async () => {
  const grants = [{ prefix: [] as const, read: true, write: true }]
  const { mesh, signUp } = await app({ login: () => ({ user: 'boss', grants }) })
  const key = ['@accounts:main:user', await signUp('ada')] as const
  const { server, url } = await listening()
  mesh.attach(server)
  const { peer } = await (await browserAt(url))()
  await peer.put('anything', null, 'else')
  for (const call of [
    () => peer.range('@accounts:main:session'),
    () => peer.get(key),
    () => peer.put(key, null, '{}')
  ])
    expect((await errorOf(call)).code).toBe('ERR_FORBIDDEN')
})

async function consoleOn(data: string) {
  const { signal } = new AbortController()
  const access = await controlClient(data, { signal })
  onTestFinished(() => access.close())
  const answer = consoleAnswer({ access, cluster, model: undefined, mayEdit: false, onChange() {} })
  return (name: string, question: object) => {
    const body = Readable.from([Buffer.from(JSON.stringify(question))])
    return answer(
      Object.assign(body, { method: 'POST', url: `/browse/${name}` }) as IncomingMessage,
      signal
    )
  }
}

test('the console shows neither the input nor the steps of a job, which may have a reset link', async () => {
  const stepped = Promise.withResolvers<void>()
  const { mesh, data } = await app({
    jobs: {
      mail: {
        run: async (link: string, { step }) => {
          await step('render', () => link)
          stepped.resolve()
        }
      }
    }
  })
  await mesh.jobs.start('mail', 'TOKEN', { at: Date.now() + 3_600_000 })
  await mesh.jobs.start('mail', 'TOKEN')
  await stepped.promise
  const [ask, kinds] = [await consoleOn(data), new Set<string>()]
  for await (const stored of mesh.peer.keys()) {
    if (!Buffer.concat((await mesh.peer.get(stored.key)).values).includes('TOKEN')) continue
    const { key, list, id } = named(stored.key)
    kinds.add(list === undefined ? 'step' : 'input')
    expect((await errorOf(() => ask('entry', { key }))).code).toBe('ERR_FORBIDDEN')
    expect(await ask('find', { id, showsInternal: true })).toMatchObject({ rows: [] })
    const table = await ask('table', { list, showsInternal: true }).catch(String)
    expect(JSON.stringify(table)).not.toContain(key)
  }
  expect(kinds).toEqual(new Set(['input', 'step']))
})

test('the console and a command find a user by her address, show no secret, and erase her', async () => {
  const { mesh, data, signUp, command } = await app()
  const id = await signUp('ada')
  const ask = await consoleOn(data)
  const account = { id, name: 'ada', email: 'ada@tasks.example' }
  for (const typed of ['Ada@Tasks.example ', id])
    expect(await ask('find', { id: typed, showsInternal: true })).toEqual({
      account,
      rows: [],
      teams: []
    })
  expect((await errorOf(() => ask('table', { list: '@accounts:main:account' }))).code).toBe(
    'ERR_FORBIDDEN'
  )
  expect((await command('accounts', 'find', account.email)).text).toBe(`${id}\n`)
  expect((await command('erase', id, '--yes')).code).toBe(0)
  expect(await accountKeys(mesh.peer)).toEqual({})
  expect((await command('accounts', 'find', account.email)).stderr).toContain('No user')
})

test('accounts move from SQLite, and a repeat neither undoes nor brings back anything', async () => {
  const { mesh, api, signUp, logIn, erase, command } = await app()
  const file = join(await temporaryFolder(), 'accounts.db')
  const database = new DatabaseSync(file)
  onTestFinished(() => database.close())
  await (await getMigrations({ ...quickOptions, database })).runMigrations()
  const old = betterAuth({ ...quickOptions, database }).api
  const signUpThere = (name: string) => old.signUpEmail({ body: bodyOf(name), returnHeaders: true })
  const [ada, ben, cleo] = [
    await signUpThere('ada'),
    await signUpThere('ben'),
    await signUpThere('cleo')
  ]
  const move = () => command('accounts', 'import', file)
  expect((await move()).text).toBe('user: 3 added\naccount: 3 added\n')
  expect((await api.getSession({ headers: await logIn('ada') }))?.user).toEqual(ada.response.user)

  const body = { currentPassword: password, newPassword: 'black tea' }
  await api.changePassword({ headers: await logIn('ada'), body })
  await old.changePassword({ headers: cookiesOf(ben), body })
  await erase(cleo.response.user.id)
  await signUpThere('dan')
  expect((await move()).text).toBe(
    'user: 1 added, 2 unchanged, 1 gone\naccount: 1 added, 1 updated, 1 unchanged, 1 gone\n'
  )
  await Promise.all([logIn('ada', 'black tea'), logIn('ben', 'black tea'), logIn('dan')])

  const [, stranger] = [await signUpThere('eve'), await signUp('eve')]
  expect(await move()).toMatchObject({
    text: expect.stringContaining('1 refused') as string,
    stderr: expect.stringContaining('erase that new account') as string
  })
  await erase(stranger)
  expect((await move()).code).toBe(0)
  expect(await accountKeys(mesh.peer)).toMatchObject({ user: 4, account: 4 })

  await writeFile(`${file}.txt`, 'no database')
  for (const bad of [`${file}.txt`, `${file}.missing`])
    expect((await command('accounts', 'import', bad)).stderr).toContain('Nothing was changed')
})

test("a secret follows from the app's key and its purpose", async () => {
  const { mesh, data } = await backEnd()
  const key = `${await readFile(join(data, 'key'), 'utf8')}\n`
  const [same, other] = [await backEnd({ key, startAnew: true }), await backEnd()]
  const secret = mesh.secretFor('accounts')
  expect(same.mesh.secretFor('accounts')).toBe(secret)
  expect([mesh.secretFor('links'), other.mesh.secretFor('accounts')]).not.toContain(secret)
  expect((await errorOf(() => dynameshAdapter(mesh, { name: 'a:b' }))).code).toBe('ERR_OPTIONS')
})

test('500 look-ups at once all succeed, as when the tabs come back after a deploy', async () => {
  const { mesh, signUp } = await app()
  const id = await signUp('ada')
  const { internalAdapter } = await authOn(mesh).$context
  const found = Array.from(
    { length: 500 },
    async () => (await internalAdapter.findUserByEmail('ada@tasks.example'))?.user.id
  )
  expect(new Set(await Promise.all(found))).toEqual(new Set([id]))
})
