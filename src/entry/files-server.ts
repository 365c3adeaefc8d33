/**
 * `dynamesh/files/server`: takes and serves files behind an application's own login.
 *
 * @packageDocumentation
 */
export { fileUrl, isFileOf } from '../bindings/files/reference.ts'
export type { FileStorage, StoredFile } from '../bindings/files/server/file-storage.ts'
export { folderStorage } from '../bindings/files/server/folder-storage.ts'
export { filesHandler, type FilesHandler } from '../bindings/files/server/handler.ts'
export type { FilesHandlerOptions } from '../bindings/files/server/options.ts'
export type {
  DeletedFiles,
  FileListOptions,
  FilePage,
  GroupOptions
} from '../bindings/files/server/stored-files.ts'
export type { S3Credentials } from '../bindings/files/server/s3-keys.ts'
export {
  s3Storage,
  type S3Options,
  type S3RoleOptions
} from '../bindings/files/server/s3-storage.ts'
