/**
 * One random run of the accounts. Three back ends race for addresses, tokens and a count, and end
 * logins, while the simulator's faults hit them and the servers.
 */
import { abandonedAfterMs } from '../../../../src/integrations/better-auth/intents.ts'
import {
  basicSchema,
  type Row,
  type Table
} from '../../../../src/integrations/better-auth/schema.ts'
import { Tables } from '../../../../src/integrations/better-auth/tables.ts'
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import type { FaultKind } from '../../../../src/simulation/faults/fault-kinds.ts'
import { FaultSchedule } from '../../../../src/simulation/faults/fault-schedule.ts'
import { Faults } from '../../../../src/simulation/faults/faults.ts'
import { Stage, type Process } from '../../app/rules/stage.ts'

const schema = new Map<string, Table>([
  ...basicSchema,
  ['token', { indexes: [{ fields: ['secret'], isUnique: true }], references: [] }]
])
/** Faults that lose a disk are left out: beside a second fault they break `agree`, as the manual says. */
const kinds: readonly FaultKind[] = [
  'partition-halves',
  'partition-one',
  'partition-bridge',
  'one-way',
  'flapping',
  'reset',
  'clog',
  'crash',
  'crash-mid-step',
  'pause',
  'slow-disk',
  'disk-error-once',
  'disk-full',
  'clock-drift',
  'late-timers',
  'join',
  'leave'
]
const is = (field: string, value: string) => [{ field, value }]

export async function runAccounts(seed: number) {
  const random = prng(`accounts ${seed}`)
  const pick = <Choice>(choices: readonly Choice[]) =>
    choices[random.below(choices.length)] as Choice
  const network = {
    delayMaxMs: 2 + random.below(20),
    lossPerMille: pick([0, 0, 20]),
    duplicatePerMille: pick([0, 20]),
    tailPerMille: pick([0, 10]),
    tailMs: 3000
  }
  const stage = new Stage({ seed: `accounts ${seed}`, partitions: 8, network })
  const { cluster } = stage
  const problems = new Set<string>()
  const check = (holds: boolean, problem: string) => void (holds || problems.add(problem))
  const opened = new Map<Process, Tables>()
  await stage.addServers(pick([1, 3, 3, 3]))
  const backEnds = [0, 1, 2].map(() =>
    stage.addBackEnd(process =>
      opened.set(process, new Tables({ ...process, name: 'main' }, schema))
    )
  )
  await cluster.run(3000)

  const [signedUp, addresses] = [new Map<string, string>(), new Set<string>()]
  const [issued, used, numbers] = [[] as string[], new Set<string>(), new Set<unknown>()]
  let [ids, raises] = [0, 0]

  async function signUp(tables: Tables, email: string) {
    const id = `user${ids++}`
    addresses.add(email)
    await tables.signUp({ id, email }, 'account', { id: `of-${id}`, userId: id, accountId: email })
    check(!signedUp.has(email), `TAKEN TWICE: ${email}`)
    signedUp.set(email, id)
  }
  async function logIn(tables: Tables, email: string) {
    const known = signedUp.get(email)
    const user = await tables.first('user', is('email', email))
    check(known === undefined || user?.id === known, `LOST: ${email}`)
    if (user === undefined) return
    const account = await tables.first('account', is('accountId', email))
    check(account?.['userId'] === user.id, `BLOCKED: ${email} has no password of her own`)
  }
  async function issue(tables: Tables) {
    const id = `token${ids++}`
    // A mailed code is stored anew after a typo, so its owner may use it before this call has ended.
    if (random.below(3) === 0)
      for (const delayMs of [200, 400, 800])
        cluster.time.after(delayMs, () => race(other => use(other, id)))
    await tables.insert('token', { id, secret: id })
    issued.push(id)
  }
  async function use(tables: Tables, id: string) {
    if ((await tables.remove('token', id, [])) === undefined) return
    check(!used.has(id), `USED TWICE: ${id}`)
    used.add(id)
  }
  const ended = new Set<string>()
  async function look(tables: Tables, id: string) {
    const hadEnded = used.has(id) || ended.has(id)
    const row = await tables.first('token', is('secret', id))
    check(!hadEnded || row === undefined, `BACK: ${id}`)
    if (row === undefined) ended.add(id)
  }
  const extend = (tables: Tables, id: string) =>
    tables.update('token', id, [], row => ({ ...row, at: ids++ }))
  async function raise(tables: Tables) {
    raises++
    const row = await tables.update('count', 'one', [], old => ({
      ...old,
      sum: Number(old['sum']) + 1
    }))
    check(!numbers.has(row?.['sum']) && Number(row?.['sum']) <= raises, 'NOT ONCE: the count')
    numbers.add(row?.['sum'])
  }

  /** Each back end begins the work at about the same time, and some crash in its middle. */
  function race(work: (tables: Tables) => Promise<unknown>) {
    for (const name of backEnds)
      cluster.time.after(pick([0, 0, 20, 150]), () => {
        const tables = opened.get(stage.process(name) as Process)
        if (tables === undefined) return
        work(tables).catch((error: unknown) =>
          check(isStoreError(error), `BROKE: ${String(error)}`)
        )
        if (random.below(30) > 0) return
        cluster.time.after(random.below(1000), () => cluster.crash(name))
        cluster.time.after(1500, () => cluster.peer(name).run ?? cluster.start(name))
      })
  }
  const calmly = async (work: (tables: Tables, process: Process) => Promise<unknown>) => {
    const name = stage.addBackEnd(() => {})
    await cluster.run(10_000)
    const process = stage.process(name) as Process
    // To this back end, the notes of the others are old enough.
    const wallMs = () => process.environment.wallMs() + 2 * abandonedAfterMs
    const store = {
      peer: process.peer,
      environment: { ...process.environment, wallMs },
      name: 'main'
    }
    for (let attempt = 1; ; attempt++) {
      let outcome: unknown
      work(new Tables(store, schema), process).then(
        () => (outcome = 'done'),
        (error: unknown) => (outcome = error)
      )
      await cluster.runUntil(() => outcome !== undefined, 3_600_000)
      // The network still loses messages.
      if (outcome === 'done' || attempt === 10)
        return check(outcome === 'done', `FAILED: ${String(outcome)}`)
    }
  }
  await calmly(
    async tables =>
      (await tables.first('count', [])) ?? tables.insert('count', { id: 'one', sum: 0 })
  )

  const drawn: FaultKind[] = ['crash', ...kinds.filter(() => random.below(3) === 0)]
  const faults = new Faults(
    cluster,
    new FaultSchedule(random.fork('faults'), drawn, 4000, undefined),
    {
      longestMs: 1000 + random.below(5000),
      pauseMsMax: 20_000,
      membersMin: 3,
      membersMax: cluster.peers.length + 2,
      longAbsenceMs: 10_000,
      isDevice: () => false
    }
  )
  faults.start()
  for (let step = 0; step < 40; step++) {
    const [email, token] = [
      `${step >> 2}@example.org`,
      issued.find(id => !used.has(id) && !ended.has(id))
    ]
    if (step % 4 === 0) race(tables => signUp(tables, email))
    else if (step % 4 === 1) race(pick([raise, tables => logIn(tables, email)]))
    else if (token === undefined) race(issue)
    else
      for (const works of [[use, use, extend], [look]]) race(tables => pick(works)(tables, token))
    await cluster.run(pick([50, 500, 2500]))
  }
  for (const peer of cluster.peers) cluster.peer(peer).clock.wake()
  faults.stop()
  await cluster.run(120_000)
  const counts = {
    'sign-ups': signedUp.size,
    'used tokens': used.size,
    raises: numbers.size,
    ...faults.counts
  }

  const rowsOf = async (tables: Tables, table: string) => {
    const rows: Row[] = []
    for await (const row of tables.find(table, [])) rows.push(row)
    return rows
  }
  await calmly(async tables => {
    for (const id of issued) await look(tables, id)
    for (const email of addresses) {
      await logIn(tables, email)
      if (!(await tables.first('user', is('email', email)))) await signUp(tables, email)
    }
    check((await rowsOf(tables, 'user')).length === addresses.size, 'TAKEN TWICE: too many users')
  })
  await calmly(async (tables, { peer }) => {
    await tables.finishAbandoned()
    for (const table of ['user', 'token'])
      for (const { id } of await rowsOf(tables, table)) await tables.remove(table, id, [])
    await tables.finishAbandoned()
    for (const list of [
      '@notes',
      'user',
      'user:by:email',
      'account',
      'account:by:userId',
      'token',
      'token:by:secret'
    ])
      for (const { itemText, siblings } of (await peer.range(`@accounts:main:${list}`, { r: 2 }))
        .entries)
        for (const { text, expiresAt } of siblings)
          check(
            text === undefined || (expiresAt !== undefined && !text.includes('"row"')),
            `LEFT OVER: ${list} ${itemText}`
          )
  })
  return { problems: [...problems], counts }
}
