package adminapi

// AccessPolicy is how a cluster applies its ACLs.
type AccessPolicy struct {
	Enforced        bool            `json:"enforced"`                       // ACLs are enforced
	SuperUsers      []string        `json:"super_users"`                    // principals that need no ACLs
	AllowIfNoACL    bool            `json:"allow_everyone_if_no_acl_found"` // resources without ACLs are open to everyone
	PlaintextExempt bool            `json:"plaintext_exempt"`               // clients of PLAINTEXT listeners need no ACLs
	Changeable      bool            `json:"changeable"`                     // false below feature level 4, where only the nodes' flags define the policy
	Overrides       PolicyOverrides `json:"overrides"`                      // changes made by operators; they take precedence over flags
	Flags           []PolicyFlags   `json:"flags"`                          // flags of the nodes that have any
}

// PolicyFlags are the access settings that a node was started with.
type PolicyFlags struct {
	Node         int32    `json:"node"`                           // broker id
	Label        string   `json:"label,omitempty"`                // configured name of the node, if it has one
	SuperUsers   []string `json:"super_users"`                    // principals that need no ACLs
	AllowIfNoACL bool     `json:"allow_everyone_if_no_acl_found"` // resources without ACLs are open to everyone
}

// PolicyOverrides are explicit changes of an [AccessPolicy]. Absent fields change nothing.
type PolicyOverrides struct {
	Enforce          *bool    `json:"enforce,omitempty"`                        // whether to enforce ACLs
	AllowIfNoACL     *bool    `json:"allow_everyone_if_no_acl_found,omitempty"` // whether resources without ACLs are open to everyone
	AddSuperUsers    []string `json:"add_super_users,omitempty"`                // super users to add
	RemoveSuperUsers []string `json:"remove_super_users,omitempty"`             // super users to remove
}

// PolicyChange requests a change of the [AccessPolicy].
type PolicyChange struct {
	PolicyOverrides
	Reset bool `json:"reset,omitempty"` // first discard all earlier overrides
	Force bool `json:"force,omitempty"` // apply the change even if it leaves no super user that can authenticate
}
