/**
 * The interface through which a device calls an *album*, which holds a group's encrypted files at
 * one relay. The relay cannot read the group's entries, so a member sends it a *statement*: a signed
 * list of the files that are still needed. `relay/albums/README.md` has the routes.
 */
import type { AlbumState, Statement, StatementAnswer, UploadState } from './album.ts'

/**
 * Each call rejects with `ERR_NETWORK` if trying again may help, and with `ERR_FORBIDDEN` if the
 * relay keeps no files. An upload also rejects with `ERR_QUOTA` or `ERR_VALUE_TOO_LARGE`.
 */
export interface Album {
  state(signal: AbortSignal): Promise<AlbumState>
  /**
   * Resolves to the names of all stored files, including unneeded files that the relay deletes
   * after a grace period.
   */
  names(signal: AbortSignal): Promise<readonly string[]>
  /**
   * Resolves to the latest statement. Resolves to `undefined` if the relay has no statement, or if
   * the statement lacks a member's valid signature.
   */
  lastStatement(signal: AbortSignal): Promise<Statement | undefined>
  /**
   * Sends a statement. This is a compare-and-swap: it resolves to `'conflict'` if the album's
   * version is no longer `statement.version`.
   */
  declare(statement: Statement, signal: AbortSignal): Promise<StatementAnswer | 'conflict'>
  uploadState(name: string, signal: AbortSignal): Promise<UploadState>
  putPart(name: string, offset: number, part: Uint8Array, signal: AbortSignal): Promise<UploadState>
  /**
   * Gives the bytes from `offset` on, as they arrive. The caller checks their hash. Rejects with
   * `ERR_NOT_FOUND` if the relay lacks the file.
   */
  read(
    name: string,
    offset: number,
    onBytes: (bytes: Uint8Array<ArrayBuffer>) => void,
    signal: AbortSignal
  ): Promise<void>
}
