// Package simtest tests the behaviour of the whole engine, with transcripts in
// testdata/*.txt that can be read without knowing Go and are played
// in package simulate, and with properties of random worlds.
//
// It is only for tests.
//
// # What a cluster must do, and where it is shown
//
// Behaviours that need raft, certificates, containers or in-flight requests
// are tested elsewhere; these are decisions. Each line is followed by transcripts
// of testdata and Go tests.
//
//	node lost: down, tasks replaced; back: no duplicates:
//	    node_lost_and_back node_back_without_duplicates node_blinks reschedule_after node_lost_stop_first
//	    reschedule_after_raised
//	back before its successors serve: tasks kept:
//	    node_back_before_its_successors_serve
//	never two tasks of a job without retries, or of a service with at_most_one:
//	    job_waits_for_its_node job_waits_on_a_schedule job_waits_before_a_rollout at_most_one TestNeverTwoAtOnce
//	    job_outlives_its_node job_outlives_its_node_on_a_schedule
//	    at_most_one_held_task_is_lost
//	replicas don't pile up on one node after a power cut, or because of old failures:
//	    power_cut power_cut_of_the_leader failures_only_break_ties
//	partitioned and healed: nothing restarted needlessly:
//	    partitioned_and_healed
//	node removed:
//	    node_removed global_follows_nodes
//	drain moves replicated and stops global tasks, pause keeps them, active takes new ones:
//	    drain_pause_activate drain global job_on_a_drained_node
//	drain without an outage, also of one replica, within what the service can spare:
//	    drain drain_stop_first drain_keeps_min_available drain_nowhere_to_go
//	    drain_in_a_rollout drain_waits_for_dependencies drain_keeps_max_surge TestMovesKeepAvailability
//	    drain_stop drain_stop_without_volumes drain_stop_in_a_rollout stop_first_after_a_waiting_successor
//	    drain_stop_together drain_stop_after_a_move
//	global: new nodes, removed nodes, constraints:
//	    global global_with_constraint global_follows_nodes
//	releases go on without absent nodes, which catch up later:
//	    absent_nodes_catch_up absent_node_returns_during_a_canary absent_node_in_a_rollout
//	    absent_node_in_a_first_release TestStrategiesGoOnWithoutAbsentNodes
//	roles: dependents wait for one, and updates and rollbacks take its holder last:
//	    role_dependency role_holder_last role_sole_holder_last
//	rolling update: parallelism, delay, order:
//	    rolling_stop_first rolling_start_first rolling_all_at_once TestStopFirstAvailability
//	    stop_first_repairs_an_unready_replica
//	nothing lost: a task stops once its successor is in rotation on every node, no node sends
//	it new connections, and nothing is in flight to it or its drain timeout has expired:
//	    handover_waits_for_every_node drain_waits_for_what_is_in_flight drain_of_what_has_no_ports
//	    scale_down_finishes_requests scale_down_yields scale_down_yields_to_a_wake drain_keeps_assets
//	the time for readiness begins when the old task has stopped, or should have:
//	    long_stop long_stop_never_ends long_stop_holds_a_surge long_stop_of_an_earlier_release
//	failed update: pause, continue, rollback, ratio, monitor:
//	    failure_pauses failure_pauses_single_replica failure_continues failure_rolls_back
//	    failure_rolls_back_late failure_ratio a_batch_fails_early rollout_times_out
//	    pause_resume_abort stop_in_a_rollout failure_after_monitor failure_after_monitor_tolerated
//	an operator's rollback skips the strategy, overtakes everything, and has the target that one expects:
//	    rollback_skips_the_strategy rollback_now rollback_overtakes rollback_of_a_paused_release
//	    rollback_of_one_service rollback_without_a_node TestRollbacksSurviveAnyLeader TestRollbackAtAnyMoment
//	    rollback_of_a_service_then_the_stack rollback_repeated_after_scaling rollback_of_two_services
//	    rollback_now_starts_before_it_stops
//	other trouble neither holds up a rollback nor brings the bad version back:
//	    rollback_outlasts_a_release rollback_despite_one_crash rollback_now_with_an_unready_dependency
//	    rollback_with_nothing_to_return_to rollback_of_a_lost_singleton rollback_without_any_room
//	    rollback_waits_for_a_dependency
//	no job keeps the services from going back:
//	    rollback_with_a_failing_job rollback_skips_a_job rollback_with_jobs_around rollback_beside_a_running_job
//	    rollback_forward_runs_the_job rollback_keeps_the_order_past_a_job rollback_with_jobs_after
//	    rollback_forward_after_data
//	a service whose old version doesn't start returns to the one that ran:
//	    rollback_keeps_a_database rollback_keeps_an_aborted_database rollback_to_a_broken_version
//	    rollback_makes_what_it_keeps_stable rollback_makes_its_fallback_stable rollback_of_a_database_is_overtaken
//	    rollback_of_a_lost_database rollback_fails_and_takes_the_data rollback_to_what_never_worked
//	a hotfix skips the waits; a service that stops first gets only a proven image:
//	    promote_full release_stop_first_comes_last release_stop_first_gives_up_a_port
//	    release_stop_first_with_a_migration
//	a host name moves to another stack, once, and returns when that no longer serves it:
//	    route_taken_over route_taken_over_waits
//	a service is renamed: no connection is lost, and it keeps its volume:
//	    renamed renamed_with_a_volume route_moves_in_a_stack
//	tasks go to their data, together with those that share it, or wait for it:
//	    data_groups data_folder_stays data_unused_copies data_never_started data_waits data_before_rows
//	    data_of_the_previous_version data_choice_beside_a_global_service data_after_an_unproven_rollback
//	    data_read_by_the_previous_version data_never_written
//	any release counts once its tasks have stayed ready for `monitor`:
//	    monitor_first_release monitor_scale monitor_declared_again superseded_unproven
//	a release is judged by new attempts, and fails in bounded time:
//	    release_behind_a_failing_step release_retries_what_gave_up release_retries_a_job
//	    release_changes_the_mode
//	a release that superseded another is rolled back with the changes of both:
//	    superseded_and_rolled_back
//	a release takes over the rollouts that it still wants, and ends the others:
//	    release_joins_a_rollout superseded_before_its_turn
//	the stuck task of a superseded update makes room for a surge:
//	    superseded_by_a_surge superseded_by_a_twin superseded_by_a_global_surge
//	faults of a host (its runtime, disk, addresses) aren't failures of the version:
//	    host_faults
//	a task that its node can't observe isn't ready, and one that is known to run stays:
//	    docker_stops docker_hangs docker_stops_before_a_start reboot_of_all_nodes
//	    docker_is_slow disk_takes_no_writes
//	whatever a strategy asks for: min_available, max_surge, the deadline:
//	    strategies_min_available_is_kept strategies_deadline pain_nomad_8538_min_available
//	    pain_argo_3284_steps_keep_to_max_surge TestBoundsHoldAgainstAnyScript
//	strategies of the library:
//	    strategies_canary_is_promoted strategies_canary_is_bad strategies_canary_of_a_global_service
//	    strategies_blue_green strategies_one_zone_at_a_time strategies_traffic strategies_mirror
//	    TestStrategiesSurviveAnyLeader
//	custom strategies: probes, adaptive steps, signals, hours, jobs around them, errors in them:
//	    strategies_progressive strategies_analysis strategies_hours strategies_jobs_around
//	    strategies_pause_resume_retry strategies_broken strategies_begun_again_while_tasks_stop
//	    strategies_one_wait_for_two_batches strategies_job_before_and_after
//	a release is one unit: order, all or nothing, removals last:
//	    release_goes_back_in_reverse release_new_service_fails release_removes_last
//	    release_pauses release_continues release_max_parallel release_queued
//	    release_first_never_goes_back release_stops_before_what_is_new
//	    release_gives_a_removed_service_back
//	    scale_after_a_failure_that_continued stop_longer_than_a_deadline drain_counts_what_gave_up
//	    release_after_one_that_failed release_paused_and_aborted
//	    failure_continues_in_a_release TestReleaseIsAllOrNothing
//	a rotated secret is a release, and returns to its earlier value with it:
//	    secret_rotated
//	tasks reload secrets in batches, and get the earlier value back if one of them fails:
//	    secret_reloaded
//	known problems of other orchestrators (by their issues):
//	    pain_nomad_10882_rollback_skips_the_canary pain_nomad_3836_rollback_kills_nothing_healthy
//	    pain_nomad_8439_replacements_are_of_the_stable_version pain_nomad_10098_never_three_versions
//	    pain_nomad_10991_pulling_is_not_unhealthy pain_moby_34111_rollback_keeps_healthy_tasks
//	    pain_moby_34139_a_drain_is_no_downtime pain_kubernetes_23211_no_progress_is_taken_back
//	    pain_kubernetes_22368_a_config_change_is_a_rollout
//	rollback with its own configuration, a failed one pauses:
//	    failure_rolls_back failed_rollback_pauses superseded superseded_by_the_old_version
//	scaling restarts nothing, scale-down keeps the balance:
//	    slots_and_scale scaling_restarts_nothing_in_a_volume scale_down_keeps_the_balance
//	    scale_down_by_spread scale_down_drops_what_does_not_serve scale_during_a_rollout
//	    scale_after_a_rollback scale_down_by_labels_with_slashes scale_down_with_a_new_version
//	    scale_down_with_larger_tasks
//	autoscale: releases keep the count and the pin, and no count holds up a release:
//	    autoscale_keeps_its_count autoscale_in_a_release autoscale_hides_nothing TestCountsAreCarriedOut
//	a sleeping service wakes for requests, releases, jobs and backups, and keeps its data:
//	    sleep_and_wake sleep_dependencies sleep_release sleep_release_with_data sleep_backups sleep_volume
//	    sleep_keeps_its_slot sleep_then_another_mode
//	it keeps its node like a running one, and what would keep it from waking is known:
//	    sleep_drain sleep_drain_crash sleep_obstacles
//	restart conditions, delays, attempts, window; a new version starts from zero:
//	    restart_conditions restart_backoff restart_max_attempts restart_max_delay restart_window
//	a service that has exited with code 0 for good:
//	    completed_service
//	running only once healthy, unhealthy ones replaced:
//	    readiness_and_liveness unready_is_replaced unready_in_an_outage unready_stop_first unready_stays
//	    unready_without_room unready_successors_crash
//	placement: constraints, platform, spread, limits, ports, resources, failing nodes:
//	    constraints_and_eviction platform spread spread_over_two_levels max_per_node host_ports
//	    ports_of_a_node_come_free placement_refusals failing_node_comes_last local_volume
//	    external_volume gpus spread_of_a_surge spread_of_a_surge_over_zones
//	    TestPlaceNeverOversubscribes
//	tasks on the nodes of another service, which follow it:
//	    near_another_service near_on_each_node near_with_volumes_and_jobs near_keeps_a_volume
//	    TestPairs
//	sidecars: room for them, nodes that can run them, one version with their task:
//	    sidecars
//	eviction on a label's or a role's change, gently:
//	    constraints_and_eviction label_removed_evicts_gently role_changed_evicts
//	a task that fits nowhere has the reason, and starts once a node fits:
//	    placement_refusals constraints_and_eviction drain_nowhere_to_go
//	no room for an old and a new task, or no address: the old one makes room, within what the
//	service can spare; nothing is written while a task waits:
//	    no_room_for_both network_without_addresses no_address_takes_no_room no_address_and_no_node
//	    TestComesToRest
//	replicas that are all on one node are spread:
//	    crowded_replicas_spread crowded_replicas_stay
//	rebalancing, on demand:
//	    rebalance_after_a_node_returned rebalance_stop_first rebalance_that_fails
//	    rebalance_overtaken rebalance_without_addresses TestRebalance TestRebalanceCarriedOut
//	jobs: completions, concurrency, retries, timeout, a new run on update, schedules:
//	    jobs job_retries job_timeout job_timeout_includes_waits job_new_version_under_way job_schedule
//	    job_on_a_drained_node dependencies_on_a_job
//	a run finishes on its version, unless it would be a second writer or hold up a service:
//	    job_outlasts_a_release job_outlasts_a_rollback job_stopped_by_a_release
//	jobs that an operator starts and cancels, also while releases and other services depend on them; history:
//	    job_by_an_operator job_by_an_operator_replaces
//	schedules: time zones, late and missed runs, runs that replace the one before:
//	    job_schedule_late job_schedule_replaces
//	schedules: edits count from their release; daylight saving time:
//	    job_schedule_edited job_schedule_daylight_saving
//	service removed: tasks end before the resources that they use:
//	    removal_order remove_stack mode_changes stop_and_start start_by_a_release start_by_a_bad_release
//	    start_fails start_after_no_start
//	leader killed: counts, delays and deadlines continue:
//	    leader_killed leader_killed_in_a_drain TestLeaderKilledAnywhere
//	    TestLeaderKilledWhileMoving
//	start order:
//	    dependencies dependency_after_backoff
//	stacks use each other: a shared network stays, and a service of another stack is waited for:
//	    other_stacks
//	tasks run where their data is:
//	    volume_folder_ties_its_slot volume_shared volume_outlives_its_slots volume_drain
//	    volume_shared_while_scaled volume_renamed_global volume_upgrade TestUpgradeKeepsData
//	    volume_of_a_slot_changes_hands
//	a task never starts on an empty volume if there is data, unless an operator has said so:
//	    volume_wiped_disk volume_unmounted_disk volume_fresh_host_of_the_same_name volume_adopt
//	    volume_missing_copy_in_the_way
//	    volume_replica volume_replica_stopped volume_replica_unready_moves
//	    volume_abandon TestNeverSilentlyEmpty TestDataSurvivesFaults TestAdviceResolvesWaits
//	    volume_dropped_before_a_start volume_of_a_former_global_task volume_created_by_two_releases
//	    volume_adopt_beside_a_global_service volume_global_becomes_replicated volume_adopted_before_a_new_mode
//	    volume_written_stays_with_its_node volume_written_after_its_report volume_left_before_a_start
//	    volume_of_a_dropped_slot volume_choice_after_a_new_mode volume_kept_for_a_stopping_slot
//	    TestReleasesKeepData TestEveryChangeOfModeKeepsData TestOneReplicaHasOneCopy
//	    volume_scaled_down_to_a_new_slot volume_goes_to_a_renumbered_slot volume_for_a_slot_and_its_canary
//	    volume_replaced_after_its_adoption volume_replaced_twice volume_abandoned_during_a_rename
//	    volume_of_a_removed_node_is_inherited volume_missing_before_a_rollback volume_begun_by_a_second_replica
//	    volume_joined_after_a_rename volume_of_a_renamed_job volume_of_a_rolled_back_global_service
//	a host that joins again is recognised by its data:
//	    volume_of_a_global_service_returns
//	    volume_returns_under_a_new_id volume_returns_with_other_replicas volume_moved_off_a_host_that_returns
//	    volume_first_report
//	a task waits while the one that it replaces writes to its volume:
//	    volume_one_writer_in_a_new_mode
//	nothing is overwritten or deleted at once:
//	    volume_trash volume_import volume_undelete_one_replica
//	    volume_trashed_before_it_exists
//	    volume_forgotten_after_a_move
//	volumes move with their tasks; no write is lost, and no task is left stopped:
//	    volume_move volume_move_of_a_group volume_move_max_stop volume_move_fails volume_move_for_a_release
//	    volume_move_min_available
//	    volume_move_stop_has_a_deadline volume_move_fails_after_the_commit TestMoveSurvivesAnyFault
//	restores and recoveries; a node that returns never gets its task back:
//	    volume_restore volume_restore_chooses volume_recover volume_recover_of_a_global_service
//	    volume_recover_without_an_image
//	    TestRestoreSurvivesAnyFault TestRecoveryAndTheReturnOfItsNode TestRestoresKeepData
//	no task starts on a new volume that a restore hasn't filled:
//	    volume_restore_before_the_start volume_unfilled_beside_other_copies volume_stays_unfilled
//	a backup that stops its tasks leaves none of them stopped:
//	    volume_stopped_for_a_backup TestStopForBackupSurvivesAnyFault
//	    volume_backup_holds_a_global_task
//	backups are made on schedule, checked and thinned out; they are late if there is no good one, whatever the cause:
//	    backup_schedule backup_copies backup_failures backup_checks backup_retention backup_stop_and_dump
//	    backup_during_a_release
//	the volumes of a stack are backed up, restored and recovered as a set:
//	    backup_sets volume_restore_stack volume_undelete_common_stop
//	data goes back with a release, by itself only if nothing has served on it:
//	    snapshot_goes_back snapshot_before_jobs snapshot_of_a_job snapshot_fails snapshot_kept
//	    snapshot_beside_a_rollback TestSnapshotsSurviveAnyFault TestNoVersionRunsOnTheOthersData
//	a stack with a ttl is removed with its own volumes; no other stack ever gets a ttl:
//	    ttl_expires ttl_never_added
//	automatic refreshes install an image once it is old enough, in a window, for the whole stack:
//	    refresh_waits_for_age_and_window refresh_platforms refresh_moves_a_tag_as_a_whole refresh_needs_working_checks
//	    refresh_one_stack_at_a_time refresh_wakes_a_sleeping_service TestRefreshesOverTime
//	they repeat no image, leave stacks in trouble alone, and back up first:
//	    refresh_never_repeats_a_bad_image refresh_keeps_a_rollback refresh_skips_stacks_in_trouble
//	    refresh_backs_up_first refresh_with_slow_backups
//	what is kept:
//	    releases_kept tasks_kept
package simtest
