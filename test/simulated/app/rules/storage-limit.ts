import { CommitPlan, refuseBeyond } from '../../../../src/adapters/rows/commit-plan.ts'
import type { SimulatedStorage } from '../../../../src/simulation/cluster/simulated-storage.ts'

/** The limit of real storages, with its reserve. */
export function limitOf(storage: SimulatedStorage, bytesMax: number): SimulatedStorage['limit'] {
  const rowBytes = (key: Uint8Array): number => {
    const value = storage.get(key)
    return value === undefined ? 0 : key.length + value.length
  }
  const refuse = refuseBeyond(bytesMax)
  return batch => new CommitPlan({ bytes: storage.status().bytes, refuse, rowBytes }).admit(batch)
}
