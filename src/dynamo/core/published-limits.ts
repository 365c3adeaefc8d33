/**
 * The namespace `limits` of `dynamesh/core`: the limits that the preview release published. Its
 * names stay for the programs that read them, and new limits are not added.
 */
export {
  addressBytesMax,
  backgroundRecordsPerSecondMax,
  backgroundRecordsPerSecondMin,
  browserStorageBytesMaxDefault,
  browserTabsMax,
  bulkCreditBytes,
  commitBatchesMax,
  commitBytesMax,
  commitQueueBytesMax,
  commitRetryFailuresMax,
  connectionsMaxBrowser,
  connectionsMaxNodejs,
  contextActorsMax,
  contextDotsMax,
  contextTokenBytesMax,
  counterMax,
  damagedRowsMax,
  dialsMax,
  diskReserveBytesDefault,
  distantIdleMs,
  epochLeaseSize,
  evictAfterMsDefault,
  foregroundTargetMs,
  frameBytesMax,
  givesMax,
  goneMembersMax,
  gossipBytesMax,
  gossipLazyMin,
  gossipLazyShare,
  gossipPerSecondMax,
  greetedPeersMax,
  handoffBytesMax,
  helloBytesMax,
  hintBatchMax,
  hintBytesPerTargetMax,
  indexPageRows,
  joinAddressesMax,
  jsonDepthMax,
  keyBytesMax,
  keyQueueMax,
  keysMaxDefault,
  laneQueueBytesMax,
  listeningGetsMax,
  memberAddressesMax,
  membersMax,
  mendsMax,
  messageEntriesMax,
  mintingIdMsMax,
  nameBytesMax,
  neighboursMaxBrowser,
  neighboursMaxNodejs,
  parcelsMax,
  partitionLoadsMax,
  partitionsMax,
  partitionsMin,
  reapBatchMax,
  reapedRememberedMax,
  reapedRememberedMs,
  reclaimAfterRows,
  reclaimStretchRows,
  recordBytesMax,
  refusalBytesMax,
  relayGrantsMax,
  relayReservationsMax,
  rememberedRequestsMax,
  replicasMax,
  requestBytesInFlightMax,
  requestCreditBytes,
  requestsInFlightMax,
  rowCacheBytesMax,
  rowCacheMax,
  rowSizesMax,
  scanPageBytes,
  scanPageRows,
  scrubPageBytes,
  scrubPageRows,
  siblingsMax,
  sumRowsMax,
  timeoutMsMax,
  tombstoneGraceMsDefault,
  tombstoneGraceMsMin,
  transferHintsMax,
  transferPageRows,
  trieEntriesMax,
  triePinnedEntriesMax,
  valueBytesMax,
  viewBranchesMax,
  walksCachedMax,
  weightMax
} from './limits.ts'

// These limits have other names now.
export {
  heldSiblingsMax as recordSiblingsMax,
  comparisonsMax as exchangesMax,
  differencesMax as exchangeDifferencesMax,
  comparedEntriesMax as exchangeLoadEntries,
  lackedPeersMax as predecessorsMax,
  replicaWorkMax as requestsInFlightPerPeerMax
} from './limits.ts'

// These limited mechanisms that no longer exist. They keep their last values.
export const clockDriftMsMax = 300_000
export const contextBytesMax = 53_248
export const exchangeBytesMax = 65_536
export const exchangeItemsMax = 262_144
export const exchangeNodesMax = 1024
export const exchangePendingMax = 256
export const exchangeReadsMax = 32
export const exchangeRecordBytesMax = 4_194_304
export const exchangeVersionsMax = 256
export const joinersApartMax = 3
export const membersApartMax = 64
export const offerKeysMax = 256
export const offerPartitionsMax = 256
export const refillsKeptMax = 64
export const takesMax = 8
export const takesWantedMax = 4096
export const wholeReadsMax = 4096
