/** The types of a continuous backup. */
import type { ErrorCode } from '../../dynamo/core/errors.ts'

/** How a server's continuous backup is doing. */
export interface BackupStatus {
  /** The bucket or the folder. */
  readonly location: string
  /**
   * `'starting'` until the bucket has all that the server had at its start. `'failing'` while there
   * is a `problem`.
   */
  readonly state: 'starting' | 'ok' | 'failing' | 'stopped'
  /** The age of the oldest change that the bucket may lack, and 0 if it has all. */
  readonly behindMs: number
  /** What is wrong, and what to do about it. */
  readonly problem: { readonly code: ErrorCode; readonly message: string } | undefined
}
