package adminapi

// AccessPolicy is how a cluster applies its ACLs.
type AccessPolicy struct {
	Enforced     bool     `json:"enforced"`
	SuperUsers   []string `json:"super_users"`
	AllowIfNoACL bool     `json:"allow_everyone_if_no_acl_found"`
	// PlaintextExempt is set while clients of PLAINTEXT listeners need no ACLs.
	PlaintextExempt bool `json:"plaintext_exempt"`
	// Changeable is false below feature level 4, where only the nodes' flags define the policy.
	Changeable bool `json:"changeable"`
	// Overrides are the changes made by operators. They take precedence over flags.
	Overrides PolicyOverrides `json:"overrides"`
	// Flags are those of the nodes that have any.
	Flags []PolicyFlags `json:"flags"`
}

// PolicyFlags are the access settings that a node was started with.
type PolicyFlags struct {
	Node         int32    `json:"node"`
	SuperUsers   []string `json:"super_users"`
	AllowIfNoACL bool     `json:"allow_everyone_if_no_acl_found"`
}

// PolicyOverrides are explicit changes of an [AccessPolicy]. Absent fields change nothing.
type PolicyOverrides struct {
	Enforce          *bool    `json:"enforce,omitempty"`
	AllowIfNoACL     *bool    `json:"allow_everyone_if_no_acl_found,omitempty"`
	AddSuperUsers    []string `json:"add_super_users,omitempty"`
	RemoveSuperUsers []string `json:"remove_super_users,omitempty"`
}

// PolicyChange requests a change of the [AccessPolicy].
type PolicyChange struct {
	PolicyOverrides
	// Reset first discards all earlier overrides.
	Reset bool `json:"reset,omitempty"`
	// Force applies a change even if it leaves no super user that can authenticate.
	Force bool `json:"force,omitempty"`
}
