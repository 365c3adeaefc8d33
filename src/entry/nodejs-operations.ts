/** What the command line needs to operate a peer of its own process. Not a public entry. */
export { Monitor } from '../store/operations/monitor.ts'
export { metric } from '../store/operations/prometheus-text.ts'
export { repairRange, type PartitionRange, type RepairProgress } from '../store/operations/range-repair.ts'
export { topKeys, type TopKeys, type TopOptions } from '../store/operations/top-keys.ts'
