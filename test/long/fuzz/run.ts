/**
 * Fuzzes every decoder, and running peers. The same flags give the same mutants.
 *
 *   npm run long -- fuzz                                         two million mutants
 *   npm run long -- fuzz --mutants 50000 --seed 7 --only wire   of the decoders whose names contain this text
 *
 * The decoders run in a thread with a limited heap, so one that never ends or exhausts the memory
 * fails the run too.
 */
import { parseArgs } from 'node:util'
import { isMainThread, Worker, workerData } from 'node:worker_threads'
import { fuzz } from './fuzz.ts'

const stuckMs = 60_000
const { values } = parseArgs({
  options: {
    mutants: { type: 'string', default: '2000000' },
    seed: { type: 'string', default: '1' },
    only: { type: 'string', default: '' }
  }
})

if (isMainThread) supervise()
else await fuzzAll(workerData as Int32Array)

function supervise(): void {
  const progress = new Int32Array(new SharedArrayBuffer(4))
  const worker = new Worker(import.meta.filename, {
    argv: process.argv.slice(2),
    workerData: progress,
    resourceLimits: { maxOldGenerationSizeMb: 512 }
  })
  worker.once('exit', code => (process.exitCode = code))
  let last = -1
  setInterval(() => {
    if (last === Atomics.load(progress, 0))
      throw new Error(
        `The decoder after the last one shown is stuck, at input ${last} of this run.`
      )
    last = Atomics.load(progress, 0)
  }, stuckMs).unref()
}

async function fuzzAll(progress: Int32Array): Promise<void> {
  const all = [
    ...(await import('./wire-targets.ts')).targets,
    ...(await import('./disk-targets.ts')).targets,
    ...(await import('./backup-targets.ts')).targets,
    ...(await import('./caller-targets.ts')).targets,
    ...(await import('./peer-targets.ts')).targets
  ]
  const chosen = all.filter(({ name }) => name.includes(values.only))
  let [total, failed] = [0, 0]
  for (const target of chosen) {
    const count = Math.ceil((Number(values.mutants) / chosen.length) * (target.share ?? 1))
    const { mutants, accepted, failure } = await fuzz(target, Number(values.seed), count, () =>
      Atomics.add(progress, 0, 1)
    )
    total += mutants
    console.log(
      `${target.name.padEnd(36)} ${(target.form ?? 'canonical').padEnd(10)} ${mutants} mutants, ${accepted} accepted`
    )
    if (failure !== undefined) {
      failed += 1
      console.log(
        `FAILED for ${failure.input.length} bytes: ${Buffer.from(failure.input).toString('hex', 0, 200)}\n${failure.problem}`
      )
      console.log(`again: npm run long -- fuzz --seed ${values.seed} --only '${target.name}'`)
    }
    // Lets the output through.
    await new Promise(resolve => process.stdout.write('', resolve))
  }
  console.log(`${total} mutants of ${chosen.length} decoders, ${failed} failed`)
  process.exitCode = failed === 0 && total > 0 ? 0 : 1
}
