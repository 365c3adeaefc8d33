/**
 * `npm run bench -- busy [--users 100] [--seconds 15] [--warm-up 15] [--rounds 3]
 * [--only one,three,y-websocket]`: teams of five watch a list, and each user edits it once a second.
 * The servers are processes of their own, and all users share this one. The contenders take turns,
 * and each figure is the median of its rounds. For Linux.
 */
import { execFileSync } from 'node:child_process'
import { rm } from 'node:fs/promises'
import { parseArgs } from 'node:util'
import { newFolder } from '../setup/folders.ts'
import { projectFolder } from '../setup/project.ts'
import { printMedians, quantile } from '../setup/table.ts'
import { contenders, type Contender } from './busy/contenders.ts'
import { usageOf } from './busy/usage.ts'
import { teamSize, Users } from './busy/users.ts'

const figures = {
  medianMs: 'ms until the team has seen an edit, median',
  slowMs: 'the same, 99 %',
  cpuMs: 'CPU ms of all servers for an edit',
  writes: 'their calls of write() for an edit',
  residentMb: 'resident MB of the largest server'
}
type Figures = Record<keyof typeof figures, number>

const { values } = parseArgs({
  options: {
    users: { type: 'string', default: '100' },
    seconds: { type: 'string', default: '15' },
    'warm-up': { type: 'string', default: '15' },
    rounds: { type: 'string', default: '3' },
    only: { type: 'string', default: Object.keys(contenders).join() }
  }
})
const count = Math.ceil(Number(values.users) / teamSize) * teamSize
const results = new Map(values.only.split(',').map(name => [name, [] as Figures[]]))

execFileSync('npm', ['run', '--silent', 'build'], { cwd: projectFolder, stdio: 'inherit' })
for (let round = 1; round <= Number(values.rounds); round++) {
  for (const [name, rounds] of results) {
    const start = contenders[name]
    if (start === undefined) throw new Error(`There is no contender ${name}.`)
    const folder = newFolder('busy')
    try {
      rounds.push(await measure(await start(folder, count / teamSize)))
      console.error(`round ${round}, ${name}: ${JSON.stringify(rounds.at(-1))}`)
    } finally {
      await rm(folder, { recursive: true, force: true })
    }
  }
}
printMedians(`${count} users`, figures, [...results])

async function measure(contender: Contender): Promise<Figures> {
  const users = new Users()
  try {
    await users.connect(contender, count)
    await users.edit(Number(values['warm-up']))
    const before = usageOf(contender)
    const delaysMs = await users.edit(Number(values.seconds))
    const { cpuMs, writes, residentMb } = usageOf(contender)
    return {
      medianMs: quantile(delaysMs, 0.5),
      slowMs: quantile(delaysMs, 0.99),
      cpuMs: (cpuMs - before.cpuMs) / delaysMs.length,
      writes: (writes - before.writes) / delaysMs.length,
      residentMb
    }
  } finally {
    await users.close()
    await contender.stop()
  }
}
