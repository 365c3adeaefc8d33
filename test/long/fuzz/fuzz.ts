/**
 * Feeds mutants to one decoder. It must refuse each with a typed error, or read it canonically, in
 * bounded time and memory.
 */
import { getHeapStatistics } from 'node:v8'
import { equalBytes } from '../../../src/dynamo/core/bytes/bytes.ts'
import { Writer } from '../../../src/dynamo/core/bytes/codec.ts'
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import { prng } from '../../../src/dynamo/core/prng.ts'
import { mutate } from './mutate.ts'

type Read = Uint8Array | undefined

export interface Target {
  readonly name: string
  /** Valid inputs. */
  readonly seeds: readonly Uint8Array[]
  /**
   * - `canonical`, the default: an accepted input is the only encoding of its value.
   * - `sealed`: nothing but the seeds is accepted.
   * - `stable`, for what people type and for foreign formats: the encoding of an accepted input
   *   reads back as itself.
   */
  readonly form?: 'sealed' | 'stable'
  /** True for a running peer. It has other work too, so the cost of an input is not bounded. */
  readonly isPeer?: true
  /** The part of the usual number of mutants that a slow target gets. @default 1 */
  readonly share?: number
  /** Decodes, and encodes the result again. It refuses by `undefined` or a `StoreError`. */
  read(bytes: Uint8Array): Read | Promise<Read>
}

export interface Fuzzed {
  readonly mutants: number
  readonly accepted: number
  readonly failure?: { readonly problem: string; readonly input: Uint8Array }
}

/** What one input may cost. The time is CPU time, so that a loaded machine does not matter. */
const budget = { ms: 50, msPerByte: 0.005, bytes: 4 * 1024 * 1024, bytesPerByte: 512 } as const
const corpusMax = 512

export function written(write: (out: Writer) => void): Uint8Array {
  const out = new Writer()
  write(out)
  return out.view()
}

/** Stops at the first failure. `begins` is called before each mutant. */
export async function fuzz(
  target: Target,
  seed: number,
  count: number,
  begins?: () => void
): Promise<Fuzzed> {
  const random = prng(`${target.name} ${seed}`)
  const corpus = [...target.seeds]
  let accepted = 0
  for (let index = -target.seeds.length; index < count; index++) {
    const input =
      index < 0
        ? new Uint8Array(target.seeds.at(index) ?? [])
        : mutate(random, random.below(2) === 0 ? corpus : target.seeds)
    begins?.()
    try {
      const isAccepted = await check(target, input)
      if (index < 0 && !isAccepted) throw new Error('a valid input is refused')
      if (index < 0 || !isAccepted) continue
      // Accepted mutants are mutated further, which reaches deeper into the format.
      if (input.length < 4096) corpus[Math.min(corpus.length, random.below(corpusMax))] = input
      accepted += 1
    } catch (error) {
      return {
        mutants: Math.max(index + 1, 0),
        accepted,
        failure: { problem: String(error instanceof Error ? error.stack : error), input }
      }
    }
  }
  return { mutants: count, accepted }
}

/** True if the input is accepted. Throws if the decoder breaks a rule. */
async function check(target: Target, input: Uint8Array): Promise<boolean> {
  const output = await (target.isPeer ? read : withinBudget)(target, input)
  if (Object.keys(Object.prototype).length > 0) throw new Error('a prototype was changed')
  if (output === undefined) return false
  if (target.form === 'sealed') {
    if (!target.seeds.some(seed => equalBytes(seed, input)))
      throw new Error('an altered input is accepted')
  } else if (!equalBytes(output, input)) {
    if (target.form !== 'stable') throw new Error('not canonical')
    const again = await read(target, output)
    if (again === undefined || !equalBytes(again, output)) throw new Error('not stable')
  }
  return true
}

/**
 * Compiling and garbage collection add to any one measurement, so an input fails only if it is too
 * costly several times.
 */
async function withinBudget(target: Target, input: Uint8Array): Promise<Read> {
  for (let tries = 1; ; tries++) {
    const [cpu, memory] = [process.cpuUsage(), memoryBytes()]
    const output = await read(target, input)
    const [ms, bytes] = [process.cpuUsage(cpu).user / 1000, memoryBytes() - memory]
    if (
      ms <= budget.ms + budget.msPerByte * input.length &&
      bytes <= budget.bytes + budget.bytesPerByte * input.length
    )
      return output
    if (tries === 3)
      throw new Error(`too costly: ${Math.round(ms)} ms and ${bytes} bytes of memory`)
  }
}

async function read(target: Target, input: Uint8Array): Promise<Read> {
  try {
    return await target.read(input)
  } catch (error) {
    if (!isStoreError(error) || error.code === 'ERR_INTERNAL') throw error
    return undefined
  }
}

function memoryBytes(): number {
  const heap = getHeapStatistics()
  return heap.used_heap_size + heap.external_memory
}
