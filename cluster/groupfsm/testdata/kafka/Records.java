import java.util.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.coordinator.group.generated.*;

// Prints records.txt with Kafka's own classes. With the jars of bench/peers/kafka/pom.xml in libs:
//
//   java -cp 'libs/*' Records.java > records.txt
public class Records {
    static void print(String name, ApiMessage key, ApiMessage value) {
        HexFormat hex = HexFormat.of();
        System.out.println(name + " " + hex.formatHex(MessageUtil.toCoordinatorTypePrefixedBytes(key))
            + " " + hex.formatHex(MessageUtil.toVersionPrefixedBytes((short) 0, value)));
    }

    static ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions owned(Uuid id, List<Integer> partitions, List<Integer> epochs) {
        return new ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions().setTopicId(id).setPartitions(partitions).setAssignmentEpochs(epochs);
    }

    public static void main(String[] args) {
        Uuid a = new Uuid(1L << 56, 0), b = new Uuid(2L << 56, 0);

        var group = new ConsumerGroupMetadataKey().setGroupId("g");
        print("group", group, new ConsumerGroupMetadataValue().setEpoch(7).setMetadataHash(-2));
        print("group-minimal", group, new ConsumerGroupMetadataValue().setEpoch(7));

        print("old-topics", new ConsumerGroupPartitionMetadataKey().setGroupId("g"), new ConsumerGroupPartitionMetadataValue().setTopics(
            List.of(new ConsumerGroupPartitionMetadataValue.TopicMetadata().setTopicId(a).setTopicName("a").setNumPartitions(3))));

        var member = new ConsumerGroupMemberMetadataKey().setGroupId("g").setMemberId("m");
        var minimal = new ConsumerGroupMemberMetadataValue().setInstanceId(null).setRackId(null).setServerAssignor(null).setSubscribedTopicRegex("");
        print("member-minimal", member, minimal);
        print("member-null-regex", member, minimal.duplicate().setSubscribedTopicRegex(null));
        print("member", member, new ConsumerGroupMemberMetadataValue().setInstanceId("i").setRackId("r").setClientId("c").setClientHost("/h")
            .setSubscribedTopicNames(List.of("a", "b")).setSubscribedTopicRegex("x.*").setRebalanceTimeoutMs(300000).setServerAssignor("range")
            .setClassicMemberMetadata(new ConsumerGroupMemberMetadataValue.ClassicMemberMetadata().setSessionTimeoutMs(45000).setSupportedProtocols(
                List.of(new ConsumerGroupMemberMetadataValue.ClassicProtocol().setName("sticky").setMetadata(new byte[] {1, 2}),
                    new ConsumerGroupMemberMetadataValue.ClassicProtocol().setName("empty")))));

        var epoch = new ConsumerGroupTargetAssignmentMetadataKey().setGroupId("g");
        print("target-epoch", epoch, new ConsumerGroupTargetAssignmentMetadataValue().setAssignmentEpoch(6).setAssignmentTimestamp(1234567890123L));
        print("target-epoch-minimal", epoch, new ConsumerGroupTargetAssignmentMetadataValue().setAssignmentEpoch(6));

        var target = new ConsumerGroupTargetAssignmentMemberKey().setGroupId("g").setMemberId("m");
        print("target", target, new ConsumerGroupTargetAssignmentMemberValue().setTopicPartitions(List.of(
            new ConsumerGroupTargetAssignmentMemberValue.TopicPartition().setTopicId(a).setPartitions(List.of(0, 2)),
            new ConsumerGroupTargetAssignmentMemberValue.TopicPartition().setTopicId(b).setPartitions(List.of(1)))));
        print("target-minimal", target, new ConsumerGroupTargetAssignmentMemberValue());

        var current = new ConsumerGroupCurrentMemberAssignmentKey().setGroupId("g").setMemberId("m");
        print("current", current, new ConsumerGroupCurrentMemberAssignmentValue().setMemberEpoch(5).setPreviousMemberEpoch(4).setState((byte) 1)
            .setAssignedPartitions(List.of(owned(a, List.of(0, 2), List.of(3, 5)), owned(b, List.of(1), List.of(4))))
            .setPartitionsPendingRevocation(List.of(owned(b, List.of(7), List.of(2)))));
        print("current-unsorted", current, new ConsumerGroupCurrentMemberAssignmentValue().setMemberEpoch(5)
            .setAssignedPartitions(List.of(owned(b, List.of(), List.of()), owned(a, List.of(2, 0), List.of(5, 3)))));
        print("current-without-epochs", current, new ConsumerGroupCurrentMemberAssignmentValue().setMemberEpoch(5)
            .setAssignedPartitions(List.of(owned(a, List.of(2), null))));

        print("regex", new ConsumerGroupRegularExpressionKey().setGroupId("g").setRegularExpression("x.*"),
            new ConsumerGroupRegularExpressionValue().setTopics(List.of("x1", "x2")).setVersion(9).setTimestamp(1234567890123L));
    }
}
