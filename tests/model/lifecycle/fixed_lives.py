# SPDX-License-Identifier: Apache-2.0
"""The lives that ctest runs. They are written as lives.py prints them, so that a change of the
generator leaves them as they are."""

FIXED = {
    # Each hosting and each service.
    "hostings": [
        "seed 16226, shop on single: Undecodable(); Damage('leader', 'topics/*.index', 'missing')",
        "seed 62138, depot on shards: Undecodable(); Partition('leader')",
        "seed 5135, grid on kafka: Partition('leader'); FailingReceiver('503')",
        "seed 4335, depot on replicate: FailingReceiver('drops') + Kill('follower')",
        "seed 28268, shop on cluster: FailingReceiver('503') + Kill('leader')",
        "seed 6529, depot on cluster: RestartAll('follower'); RevokeToken()",
    ],
    "bad_machines": [
        "seed 7110, shop on cluster: Damage('leader', 'topics/*/', 'missing')",
        "seed 32, shop on cluster: HangingDisk('leader')",
        "seed 739, shop on cluster: WrongClock('leader', 691200)",
        "seed 114, shop on cluster: DamageWhileRunning('leader', 'flipped', 'consumer')",
    ],
    "timeouts": [
        "seed 3542, shop on single: Rollback('longer-timeout'); WeeksPass(8)",
        "seed 55533, shop on single: Switch('shorter-timeout'); Restore('all')",
    ],
    "deployments": [
        "seed 590702, grid on cluster: MissedFix('view', 'file', Kill('follower')); "
        "Switch('column', 'deploy', hit_by=Kill('leader'))",
    ],
    "automatic_versions": [
        "seed 1, automatic shop on shards: Undo('branch'); "
        "Deploy('filter', 'deploy', expires=True)",
        "seed 2, depot on single: Undo('column', 'restart'); DeployDefect('wrong-filter')",
        "seed 4, automatic grid on cluster: Deploy('longer-timeout', hit_by=Kill('leader'))",
    ],
    # The filter is above a changelog topic. The fleet publishes and delivers a view.
    "keyed_outputs": [
        "seed 2462, shop on single: Switch('filter')",
        "seed 443, shop on single: Reload('filter')",
        "seed 6, grid on single: LostDatabase('fleet', queued=True)",
        "seed 2, depot on single: SourceDdl('retype') + TargetDdl('truncate'); FailingKeys('422')",
    ],
    "source_partitions": [
        "seed 4, depot on single: SourcePartitions('create fill drop', 'down'); "
        "SourcePartitions('create-detached fill attach fill detach', 'at-once', nested=True)",
    ],
    "erasure": [
        "seed 50, shop on cluster: Purge('first') + Kill('leader')",
        "seed 52, shop on single: RestoreErased('all', purged=True); PurgeJob('first', 'reviews')",
    ],
    "upgrade": ["seed 78, shop on single: Upgrade()"],
}
