/** The types of ext4 and XFS in Linux's `statfs`. */
export const LOCAL_FILE_SYSTEMS: readonly number[] = [0xef53, 0x5846_5342];
