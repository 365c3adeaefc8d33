/**
 * The attacker process. It runs random attacks, and reports its actions and findings every second.
 */
import process from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { prng } from '../../../src/dynamo/core/prng.ts'
import { helloAttacks } from './hellos.ts'
import { socketAttacks } from './sockets.ts'
import { connectFrom } from './sources.ts'
import { streamAttacks } from './streams.ts'
import { webRtcAttacks } from './web-rtc.ts'
import { pick, type Deeds, type Orders, type World } from './world.ts'

const all: Readonly<Record<string, (world: World) => Promise<void>>> = {
  ...socketAttacks,
  ...streamAttacks,
  ...helloAttacks,
  ...webRtcAttacks
}
const findsMax = 100
const sourcesMax = 300
const breatheMs = 500

const orders = JSON.parse(process.env['ORDERS'] ?? '') as Orders
const random = prng(orders.seed)
const made = new Map<string, [number, number]>()
const finds = new Set<string>()

const found = (what: string): void => {
  if (finds.size < findsMax) finds.add(what)
}
const secretsOf = orders.canaries.map(text => Buffer.from(text))
const world: World = {
  ...orders,
  random,
  found,
  heard: (where, bytes) => {
    for (const canary of secretsOf)
      if (Buffer.from(bytes).includes(canary))
        found(`${where} told a stranger ${canary.toString()}`)
  }
}

// Half of the connections come from this machine's own address, as honest newcomers do.
const sources = random.fork('sources')
connectFrom(() =>
  sources.below(2) === 0
    ? '127.0.0.1'
    : `127.1.${sources.below(sourcesMax) % 200}.${1 + sources.below(2)}`
)

async function attack(): Promise<never> {
  const names = Object.keys(all).filter(
    name => orders.only.length === 0 || orders.only.includes(name)
  )
  for (;;) {
    const name = pick(random, names)
    const count = made.get(name) ?? [0, 0]
    made.set(name, count)
    count[0] += 1
    try {
      await all[name]?.(world)
    } catch (error) {
      count[1] += 1
      if (process.env['VERBOSE'] !== undefined) console.error(name, error)
    }
    await sleep(random.below(breatheMs))
  }
}

// An attack that was cut off in the middle may leave promises that nobody awaits.
process.on('unhandledRejection', () => {})
process.on('uncaughtException', error => console.error('the attacker stumbled:', error.message))
setInterval(
  () => process.send?.({ attacks: Object.fromEntries(made), finds: [...finds] } satisfies Deeds),
  1000
)
process.on('disconnect', () => process.exit())
for (let lane = 0; lane < orders.width; lane++) void attack()
