/**
 * `npm run long -- accounts [--pairs 200]`: two of three machines get a sign-up with one address at
 * the same time. In every tenth pair, one or both are killed in the middle of it.
 */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { newFolder } from '../../setup/folders.ts'
import { endWithThisProcess } from '../../setup/processes/own-children.ts'

const { values } = parseArgs({ options: { pairs: { type: 'string', default: '200' } } })
const folder = newFolder('accounts')

async function start(name: string, ...addresses: string[]) {
  const child = fork(new URL('machine.ts', import.meta.url), [join(folder, name), ...addresses])
  endWithThisProcess(child)
  const ended = once(child, 'exit').then(() => [false])
  const answer = async (): Promise<unknown> =>
    (await Promise.race([once(child, 'message'), ended]))[0]
  const ask = (...call: string[]) => child.send(call) && answer()
  return {
    name,
    address: String(await answer()),
    ask,
    kill: async () => child.kill('SIGKILL') && ended
  }
}

const third = await start('third')
const two = [await start('first', third.address), await start('second', third.address)]
const counts = { 'one winner': 0, 'cut off, and whole': 0, 'cut off, and free again': 0 }
let [kills, tookMs] = [0, 1]
for (let pair = 1; pair <= Number(values.pairs); pair++) {
  for (const { ask } of two) while ((await ask('up')) !== 3) await pause(100)
  const [email, beganMs] = [`${pair}@tasks.example`, performance.now()]
  const signingUp = Promise.all(
    two.map(async ({ ask, name }) => ask('signUp', email, `password ${name}`))
  )
  const victims = pair % 10 > 0 ? [] : two.slice(0, pair % 20 === 0 ? 2 : 1)
  if (victims.length > 0) await pause(randomInt(Math.ceil(tookMs)))
  await Promise.all(victims.map(({ kill }) => kill()))
  const winners = (await signingUp).filter(Boolean)
  if (victims.length === 0) tookMs = performance.now() - beganMs
  for (const [at, { name }] of victims.entries()) two[at] = await start(name, third.address)
  kills += victims.length
  while ((await third.ask('up')) !== 3) await pause(100)

  const isFree = Boolean(await third.ask('signUp', email, 'password third'))
  const users: unknown[] = []
  for (const { name } of [...two, third])
    users.push(await third.ask('logIn', email, `password ${name}`))
  assert.equal(users.filter(Boolean).length, 1, `one password opens ${email}`)
  if (winners.length > 0 || victims.length === 0) assert.deepEqual(winners, users.filter(Boolean))
  counts[
    winners.length > 0 ? 'one winner' : isFree ? 'cut off, and free again' : 'cut off, and whole'
  ]++
}
assert.equal(await third.ask('users'), Number(values.pairs))
console.log(`${values.pairs} pairs made ${values.pairs} users, with ${kills} kills:`, counts)
await Promise.all([...two, third].map(({ kill }) => kill()))
rmSync(folder, { recursive: true })
