/**
 * `dynamesh/files/server`: takes and serves files behind an application's own login.
 *
 * @packageDocumentation
 */
export { fileUrl, isFileOf } from '../files/reference.ts'
export type { FileStorage, StoredFile } from '../app/files/server/file-storage.ts'
export { folderStorage } from '../app/files/server/folder-storage.ts'
export { filesHandler, type FilesHandler } from '../app/files/server/handler.ts'
export type { FilesHandlerOptions } from '../app/files/server/options.ts'
export type {
  DeletedFiles,
  FileListOptions,
  FilePage,
  FileGroupOptions
} from '../app/files/server/stored-files.ts'
export type { S3Credentials } from '../adapters/buckets/s3-keys.ts'
export { s3Storage, type S3Options, type S3RoleOptions } from '../app/files/server/s3-storage.ts'
