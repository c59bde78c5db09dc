package together

import "testing"

func TestDoctorListsStepsThatWork(t *testing.T) {
	expectAll(t, []string{
		"deploy shop db backup", "wait 2m", "orch volume move shop/data n2", "orch backup run shop/data",
		"down n2", "wait 6m",
		`orch doctor -o json => (?s)"command": "orch volume recover --from n2",[^}]*"discards_data": true` +
			`.*"command": "orch node rm n2",[^}]*"condition": "if it is gone for good",\s+"after_previous": true`,
		"orch volume recover --from n2", "orch node rm n2",
	})
}

func TestADrainWithoutATargetNamesWhatComesFirst(t *testing.T) {
	expectAll(t, []string{
		"deploy shop db", "wait 2m", "orch volume move shop/data n2", "orch node pause n1", "orch node pause n3",
		"orch node drain n2", "wait 2m",
		"orch ps shop => no node can take it", "orch doctor => resolve this first: .*`orch node activate n3`",
		"orch node activate n3", "orch doctor => `orch node drain n2 --volumes`", "orch node drain n2 --volumes",
	})
}

func TestAStartIsOnlyAdvisedWhileItsPortIsFree(t *testing.T) {
	expectAll(t, []string{
		"deploy shop port=8001", "orch stack stop shop", "deploy team-app port=8001",
		"orch service restart shop/web => stop the other stack before",
		"orch stack stop team-app", "orch service restart shop/web => `orch stack start shop`", "orch stack start shop",
	})
}
