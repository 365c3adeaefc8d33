/**
 * `dynamesh/files/server`: takes and serves files behind an application's own login.
 *
 * @packageDocumentation
 */
export type { FileStorage } from '../bindings/files/server/file-storage.ts'
export { folderStorage } from '../bindings/files/server/folder-storage.ts'
export {
  filesHandler,
  type FilesHandler,
  type FilesHandlerOptions
} from '../bindings/files/server/handler.ts'
export { s3Storage, type S3Options } from '../bindings/files/server/s3-storage.ts'
