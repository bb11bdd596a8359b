package main

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// franz-go has the requests of streams groups, but no member. This one has a task for each partition, and reads nothing.
func streams(running context.Context) {
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ClientID(name))
	if err != nil {
		panic(err)
	}
	defer client.Close()
	waitForCoordinator(running, client)
	epoch, tasks := int32(0), []kmsg.TaskIDs{}
	for running.Err() == nil {
		answer := heartbeat(client, epoch, tasks)
		epoch = answer.MemberEpoch
		if answer.ActiveTasks != nil {
			sayMissing("revoked", tasks, answer.ActiveTasks)
			sayMissing("assigned", answer.ActiveTasks, tasks)
			tasks = answer.ActiveTasks
		}
		time.Sleep(200 * time.Millisecond)
	}
	sayMissing("revoked", tasks, nil)
	heartbeat(client, -1, []kmsg.TaskIDs{})
}

func waitForCoordinator(running context.Context, client *kgo.Client) {
	for {
		if _, err := kadm.NewClient(client).FetchOffsets(running, group); !kerr.IsRetriable(err) {
			return
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func heartbeat(client *kgo.Client, epoch int32, tasks []kmsg.TaskIDs) *kmsg.StreamsGroupHeartbeatResponse {
	request := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	request.Group, request.MemberID, request.MemberEpoch = group, name, epoch
	request.ActiveTasks, request.StandbyTasks, request.WarmupTasks = tasks, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	if epoch == 0 {
		request.ProcessID, request.RebalanceTimeoutMillis = &name, 60_000
		request.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{SubtopologyID: "0", SourceTopics: []string{topic}},
			},
		}
	}
	// The client cannot find the coordinator for this request: the check has one broker.
	answer, err := request.RequestWith(context.Background(), client.SeedBrokers()[0])
	if err == nil {
		err = kerr.ErrorForCode(answer.ErrorCode)
	}
	if err != nil {
		panic(err)
	}
	return answer
}

// Prints the event for each partition of `tasks` that `others` does not have.
func sayMissing(event string, tasks, others []kmsg.TaskIDs) {
	for _, task := range tasks {
		for _, partition := range task.Partitions {
			has := func(other kmsg.TaskIDs) bool { return slices.Contains(other.Partitions, partition) }
			if !slices.ContainsFunc(others, has) {
				say(event, topic, partition)
			}
		}
	}
}
