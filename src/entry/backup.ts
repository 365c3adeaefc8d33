/** For the command line, which checks backups without a peer. */
export { copiesIn, readBackup } from '../store/device/backup-format.ts'
