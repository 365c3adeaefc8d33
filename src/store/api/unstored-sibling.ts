/** Lets a format read or merge bytes that no owner has yet. */
import type { SiblingInfo } from './requests.ts'

/** A value that is not stored yet. */
export const siblingOf = (value: Uint8Array): SiblingInfo => ({
  value,
  text: undefined,
  writer: undefined,
  writerReplica: '',
  wallTimeMs: 0,
  hybridTime: 0,
  expiresAt: undefined,
  requestId: '',
  dot: ''
})
