/** A few simulated runs in Node.js, for the browser tests to compare theirs with. */
import type { TestProject } from 'vitest/node'
import { simulate } from '../../src/simulation/simulate.ts'
import { inTurn } from './in-turn.ts'
import { sampleOf } from './sample.ts'

declare module 'vitest' {
  export interface ProvidedContext {
    /** Seeds, and the fingerprints of the traces that they give in Node.js. */
    simulatedRuns: readonly (readonly [seed: number, fingerprint: string])[]
  }
}

export default async function setup(project: TestProject): Promise<void> {
  const runs = await inTurn(
    sampleOf([1, 2, 3, 4, 5]),
    async seed =>
      [seed, (await simulate({ seed, operations: 100, trace: true })).fingerprint] as const
  )
  project.provide('simulatedRuns', runs)
}
