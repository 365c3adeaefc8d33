/**
 * `npm run long -- strangers`: a cluster with a secret, and everything that somebody without it can
 * do to it over the network.
 *
 *   npm run long -- strangers --minutes 10
 *   npm run long -- strangers --minutes 1 --seed 7 --only 'silent sockets' --only 'false tickets'
 *
 * Three peer processes serve clients and newcomers, while another process attacks them at random.
 * Exits with 1 when an honest call fails or takes much longer than before, a newcomer cannot join,
 * a stranger's byte is stored, a stranger is told anything, listed, or obeyed, or a peer's resource
 * use grows.
 */
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { parseArgs } from 'node:util'
import { newFolder } from '../../setup/folders.ts'
import { programFile } from '../../setup/processes/peer-process.ts'
import { Siege } from './siege.ts'

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '10' },
    seed: { type: 'string', default: String(Date.now() % 1_000_000) },
    width: { type: 'string', default: '6' },
    only: { type: 'string', multiple: true, default: [] },
    keep: { type: 'boolean', default: false }
  }
})

if (!existsSync(programFile))
  throw new Error('Run `npm run build` first: the peers are processes of the built command line.')
const folder = newFolder('strangers')
console.log(`seed ${values.seed}; disks and logs in ${folder}`)
const { minutes, seed, width, only } = values
const siege = new Siege({ folder, seed, minutes: Number(minutes), width: Number(width), only })
await siege.run()
for (const problem of siege.problems.slice(0, 30)) console.log(`! ${problem}`)
console.log(
  siege.problems.length === 0
    ? 'the strangers got nothing'
    : `${siege.problems.length} problems; ${folder} is kept`
)
if (siege.problems.length === 0 && !values.keep) await rm(folder, { recursive: true, force: true })
process.exit(siege.problems.length === 0 ? 0 : 1)
