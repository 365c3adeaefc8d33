/**
 * `dynamesh/groups/react`: hooks for the groups that a browser remembers. It needs `react`.
 *
 * @packageDocumentation
 */
'use client'

export {
  useGroupPeer,
  useGroups,
  useNotifications,
  useOwnName,
  usePeople
} from '../integrations/react/use-groups.ts'
export type { GroupStatus } from '../integrations/react/group-status.ts'
export {
  useForgetting,
  useLinkReplacement,
  useRosterChange,
  type ForcibleCall,
  type LinkReplacement
} from '../integrations/react/use-group-changes.ts'
export {
  useBackgroundSync,
  useGroupStatus,
  useSharedName,
  useUnsavedWarning,
  type SharedNameOptions
} from '../integrations/react/use-group-sync.ts'
export {
  useLinkOpening,
  usePageLink,
  useShareLinks,
  type LinkOpening,
  type ShareLinks
} from '../integrations/react/use-links.ts'
export { linkKindOf } from '../integrations/react/page-link.ts'
export {
  useUnsentEdits,
  valueOfEdit,
  type StrandedEdits
} from '../integrations/react/use-unsent-edits.ts'
export {
  useBin,
  useHistoryLines,
  useUnconfirmed
} from '../integrations/react/use-signed-history.ts'
