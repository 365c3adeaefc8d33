/**
 * `dynamesh/conformance`: the tests that a `Storage` of your own must pass, under any test framework.
 *
 * @packageDocumentation
 */
export { storageConformance, type StorageConformanceOptions } from '../conformance/storage.ts'
export type { StorageUnderTest } from '../conformance/storage-case.ts'
export type {
  ScanRange,
  Storage,
  StorageOperation,
  StorageRow,
  StorageStatus
} from '../dynamo/ports/storage.ts'
